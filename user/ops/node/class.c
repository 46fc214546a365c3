/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/class.h"

#include "control/commit/commit.h"
#include "ops/node/node.h"

int node_set_class(struct cluster *cl, const char *name, const char *class)
{
	int err = -XBD_ESTALE;

	for (int tries = 0; err == -XBD_ESTALE && tries < CLUSTER_PUT_TRIES; tries++) {
		struct commit c = {.cl = cl, .raises = true};
		struct meta_node n;

		err = cluster_result(cl, meta_node_get(cl->meta, name, &n));
		if (err)
			break;
		if (n.witness)
			return cluster_fail(cl, -EINVAL, "node %s is a witness: it holds no data",
					    name);
		if (!strcmp(*n.class ? n.class : CLASS_NONE, class))
			break;
		cl->has_changed = true;
		class_copy(n.class, class);
		commit_put_node(&c, &n);
		err = commit_apply(&c);
	}
	return err;
}
