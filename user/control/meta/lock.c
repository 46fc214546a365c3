/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/meta/lock.h"

#include "control/meta/private.h"

int meta_lock(struct meta *m, const char *name, const char *text)
{
	if (!m->ops->lock)
		return meta_fail(m, -EROFS, "a backup or cached copy of the metadata is read-only");
	return m->ops->lock(m->ctx, name, text, m->why, sizeof(m->why));
}

int meta_guard_with(struct meta *m, const char *name)
{
	m->guards = m->guards ?: json_object();
	if (!json_object_set_new(m->guards, name, json_true()))
		return 0;
	meta_unlock(m, name);
	return meta_fail(m, -ENOMEM, "out of memory");
}

const char *meta_oldest_guard(const struct meta *m)
{
	return json_object_iter_key(json_object_iter(m->guards));
}

void meta_unlock(struct meta *m, const char *name)
{
	char why[META_WHY_MAX];

	json_object_del(m->guards, name);
	if (m->ops->lock)
		(void)m->ops->lock(m->ctx, name, NULL, why, sizeof(why));
}

int meta_list_locks(struct meta *m, json_t **texts)
{
	*texts = json_object();
	return m->ops->list_locks ? m->ops->list_locks(m->ctx, *texts, m->why, sizeof(m->why)) : 0;
}

int meta_list_locks_between(struct meta *m, const char *first, const char *end, json_t **texts)
{
	if (!m->ops->list_locks_between)
		return meta_list_locks(m, texts);
	*texts = json_object();
	return m->ops->list_locks_between(m->ctx, first, end, *texts, m->why, sizeof(m->why));
}

int meta_renew_locks(struct meta *m)
{
	return m->ops->renew_locks ? m->ops->renew_locks(m->ctx, m->why, sizeof(m->why)) : 0;
}
