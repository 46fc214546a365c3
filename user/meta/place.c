/* SPDX-License-Identifier: BSD-2-Clause */
/* The place where the records are: from its location to its backend. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/private.h"

/* NULL = the location is none. *place: what the backend needs of it. */
static const struct meta_backend_ops *find_backend(const char *location, const char **place)
{
	*place = location;
	if (*location == '/')
		return &meta_backend_file;
	if (strncmp(location, "file:/", 6) && strncmp(location, "etcd:", 5))
		return NULL;
	*place = location + 5;
	return *location == 'f' ? &meta_backend_file : &meta_backend_etcd;
}

int meta_open_with(struct meta **out, const char *location, const struct meta_options *o, char *why,
		   size_t why_size)
{
	const char *place;
	const struct meta_backend_ops *ops = find_backend(location, &place);
	struct meta *m;
	int err;

	if (!ops || (ops == &meta_backend_etcd && !o->etcd) || strlen(location) >= CONF_PATH_MAX)
		return text_why(why, why_size, -EINVAL,
				"metadata location \"%.200s\" is not understood: write /DIRECTORY, "
				"file:/DIRECTORY or etcd:URL,URL,URL",
				strchr(location, '@') ? "..." : location);
	m = calloc(1, sizeof(*m));
	if (!m)
		return text_why(why, why_size, -ENOMEM, "out of memory");
	m->ops = ops;
	snprintf(m->place, sizeof(m->place), "%s", ops == &meta_backend_etcd ? "etcd" : place);
	err = ops->open(&m->ctx, place, o, why, why_size);
	if (err) {
		free(m);
		return err;
	}
	*out = m;
	return 0;
}

int meta_open(struct meta **out, const char *location, bool create, char *why, size_t why_size)
{
	return meta_open_with(out, location, &(struct meta_options){.create = create}, why,
			      why_size);
}

void meta_close(struct meta *m)
{
	if (!m)
		return;
	m->ops->close(m->ctx);
	free(m);
}

const char *meta_why(const struct meta *m)
{
	return m->why;
}

bool meta_is_remote(const struct meta *m)
{
	return m->ops->watch;
}

int meta_watch(struct meta *m, unsigned wait_ms)
{
	void *anew;
	int err;

	if (m->ops->watch)
		return m->ops->watch(m->ctx, wait_ms, m->why, sizeof(m->why));
	err = m->ops->open(&anew, m->place, &(struct meta_options){0}, m->why, sizeof(m->why));
	if (err)
		return err;
	m->ops->close(m->ctx);
	m->ctx = anew;
	return 1;
}
