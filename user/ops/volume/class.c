/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/class.h"

#include "base/plural.h"
#include "control/query/domains.h"

#define PREFERRED   "ssd"
#define LAST_RESORT "hdd"

static bool takes_data(const struct meta_node *n)
{
	return !n->witness && !n->drained;
}

/* How many of the class's nodes share no machine, or no disk. */
static uint32_t count_apart(const struct nodes *nodes, const char *class,
			    bool (*share)(const struct meta_node *, const struct meta_node *))
{
	uint32_t count = 0;

	for (const struct meta_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
		bool is_first = takes_data(n) && class_admits(class, n);

		for (const struct meta_node *o = nodes->node; is_first && o < n; o++)
			is_first = !takes_data(o) || !class_admits(class, o) || !share(n, o);
		count += is_first;
	}
	return count;
}

/* A class must keep the replicas as far apart as the whole cluster could. */
static bool is_enough(const struct nodes *nodes, const char *class, uint32_t replicas)
{
	uint32_t machines = count_apart(nodes, class, node_shares_machine);

	return count_apart(nodes, class, node_shares_disk) >= replicas &&
	       (machines >= replicas || machines == count_apart(nodes, "", node_shares_machine));
}

/* Lower is better. */
static int rank(const char *class)
{
	if (class_equal(class, PREFERRED))
		return 0;
	return !*class || class_equal(class, LAST_RESORT) ? 2 : 1;
}

/* Drained nodes count here: the volume keeps its class after they return. */
static void note_fallback(struct cluster *cl, const struct nodes *nodes,
			  const struct meta_volume *v)
{
	const struct meta_node *best = NULL;
	bool has_several = false;

	for (const struct meta_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
		if (n->witness || !*n->class)
			continue;
		has_several |= best && !class_equal(best->class, n->class);
		if (!best || rank(n->class) < rank(best->class))
			best = n;
	}
	if (has_several && rank(best->class) < rank(v->class))
		cluster_note(cl,
			     "volume %s gets %s%s, because too few hosts have a disk of class %s "
			     "that is not drained; when enough have, run \"xbd volume set %s "
			     "--class %s\"",
			     v->name, *v->class ? "the class " : "disks of all classes", v->class,
			     best->class, v->name, best->class);
}

/* A cluster whose nodes do not all have a class has not opted in. */
static void choose_default(struct cluster *cl, const struct nodes *nodes, struct meta_volume *v)
{
	const struct meta_node *end = nodes->node + nodes->n, *best = NULL;

	*v->class = 0;
	for (const struct meta_node *n = nodes->node; n < end; n++)
		if (takes_data(n) && !*n->class)
			return;
	for (const struct meta_node *n = nodes->node; n < end; n++)
		if (takes_data(n) && (!best || rank(n->class) < rank(best->class)) &&
		    is_enough(nodes, n->class, v->replicas))
			best = n;
	if (best)
		class_copy(v->class, best->class);
	note_fallback(cl, nodes, v);
}

/* Nodes that are all of one class imply it. */
static int follow_nodes(struct cluster *cl, const struct nodes *nodes,
			const struct volume_request *r, struct meta_volume *v)
{
	const char *list = r->nodes, *common = NULL;

	while (*list) {
		const struct meta_node *n = nodes_next(cl, nodes, "nodes", &list);
		int err = !n ? -EINVAL : r->class && !n->witness ? class_check_node(cl, v, n) : 0;

		if (err)
			return err;
		common = !common || class_equal(common, n->class) ? n->class : "";
	}
	if (!r->class)
		class_copy(v->class, common ?: "");
	return 0;
}

int class_choose(struct cluster *cl, const struct nodes *nodes, const struct volume_request *r,
		 struct meta_volume *v)
{
	if (r->class)
		class_copy(v->class, r->class);
	if (r->nodes)
		return follow_nodes(cl, nodes, r, v);
	if (!r->class && !meta_is_clone(v))
		choose_default(cl, nodes, v);
	return class_check_room(cl, nodes, v);
}

int class_check_node(struct cluster *cl, const struct meta_volume *v, const struct meta_node *n)
{
	if (class_admits(v->class, n))
		return 0;
	return cluster_fail(
		cl, -EINVAL,
		"volume %s has the class %s, and node %s does not: choose another node, or "
		"another --class for the volume",
		v->name, v->class, n->name);
}

int class_check_room(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	uint32_t disks = count_apart(nodes, v->class, node_shares_disk);

	if (!*v->class || disks >= v->replicas)
		return 0;
	return cluster_fail(
		cl, -ENOSPC,
		"volume %s needs %u disk%s of class %s, but the cluster has %u: see \"xbd "
		"node list\", and add disks or choose another --class",
		v->name, v->replicas, PLURAL(v->replicas), v->class, disks);
}

static int count_fitting(const struct nodes *nodes, const char *class, uint32_t replicas)
{
	bool *allowed = calloc(nodes->n + 1, sizeof(*allowed));
	int n;

	if (!allowed)
		return -ENOMEM;
	for (size_t i = 0; i < nodes->n; i++)
		allowed[i] = takes_data(&nodes->node[i]) && class_admits(class, &nodes->node[i]);
	n = domains_count_fitting(nodes, allowed, replicas);
	free(allowed);
	return n;
}

int class_check_machines(struct cluster *cl, const struct nodes *nodes, const struct meta_volume *v)
{
	int own = count_fitting(nodes, v->class, v->replicas);
	int all = count_fitting(nodes, "", v->replicas);

	if (own < 0 || all < 0)
		return cluster_fail_memory(cl);
	if (own == all)
		return 0;
	return cluster_fail(
		cl, -ENOSPC,
		"one machine would hold a majority of volume %s, because the disks of "
		"class %s are on too few machines: add disks, or choose another --class",
		v->name, v->class);
}
