/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/backup/chain.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/container.h"
#include "base/crc32c.h"
#include "base/guard.h"
#include "control/commit/events.h"
#include "ops/stream/stream.h"
#include "sys/io/clock.h"

#define RENEW_MS 600000

static int hold_backup(const struct restore *r)
{
	return GUARD(RESTORE_HOLDS, folder_hold(r->folder, r->backup, r->hold));
}

/* The repeat of a killed restore takes over its hold. */
void backup_hold_all(struct cluster *cl, struct restores *all)
{
	char host[XBD_NAME_MAX + 1];

	event_name_host(cl->conf, host);
	all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *all) {
		r->hold = crc32c(crc32c(0, host, strlen(host) + 1), r->request.name,
				 strlen(r->request.name)) |
			  1;
		if (hold_backup(r))
			cluster_note(cl,
				     "volume %s: a schedule may delete its backup meanwhile: %s",
				     r->request.name, cl->why);
	}
}

static void renew_holds(struct restores *all)
{
	if (clock_now_ms() < all->renew_ms)
		return;
	all->renew_ms = clock_now_ms() + RENEW_MS;
	FOR_EACH (r, *all)
		if (r->hold)
			(void)hold_backup(r);
}

static uint64_t count_bytes(const struct backup_chain *c, size_t from_layer)
{
	uint64_t bytes = 0;

	for (const struct backup *b = c->first + from_layer; b <= c->r->backup; b++)
		bytes += backup_find_file(b, &c->r->file->uuid)->bytes;
	return bytes;
}

void backup_chain_note_progress(struct backup_chain *c, uint64_t bytes)
{
	const char *text = backup_progress_update(&c->progress, c->read_before + bytes);

	if (text)
		cluster_note(c->r->folder->cl, "volume %s: %s", c->r->request.name, text);
	renew_holds(c->all);
}

static int open_file(const struct restore *r, const struct backup *b)
{
	return folder_open_stream(r->folder, b, backup_find_file(b, &r->file->uuid), O_RDONLY);
}

static int read_header(const struct restore *r, const struct backup *b,
		       struct xbd_stream_header *out)
{
	struct cluster *cl = r->folder->cl;
	struct stream s = {0};
	int fd = open_file(r, b), err;

	if (fd < 0)
		return fd;
	err = stream_read_header(cl, fd, &s);
	close(fd);
	*out = s.header;
	if (!err &&
	    GUARD(RESTORE_OWN_STREAM,
		  out->start || !uuid_equal(&out->snapshot,
					    &backup_find_file(b, &r->file->uuid)->snapshot)))
		return cluster_fail(cl, -EBADMSG, "it has the stream of another backup");
	return err;
}

static bool follows(const struct xbd_stream_header *h, const struct xbd_stream_header *older)
{
	if (!older)
		return uuid_zero(&h->from);
	return uuid_equal(&h->from, &older->snapshot) && h->size >= older->size &&
	       h->keys.magic == older->keys.magic;
}

void backup_chain_add_keys(struct backup_chain *c, const struct xbd_book_keys *keys)
{
	size_t *n = &c->layers.nkeys;

	if (!keys->magic || (*n && !memcmp(keys, &c->keys[*n - 1], sizeof(*keys))))
		return;
	if (*n == CHAIN_KEYS_MAX)
		memmove(c->keys, c->keys + 1, --*n * sizeof(*c->keys));
	c->keys[(*n)++] = *keys;
}

static void add_newest_keys(struct backup_chain *c)
{
	const struct series *s = &c->r->folder->series;
	struct xbd_stream_header h;

	for (const struct backup *b = &s->at[s->n - 1]; b > c->r->backup; b--)
		if (backup_find_file(b, &c->r->file->uuid) && !read_header(c->r, b, &h)) {
			backup_chain_add_keys(c, &h.keys);
			return;
		}
}

static int open_layer(struct layers *l)
{
	struct backup_chain *c = container_of(l, struct backup_chain, layers);
	const struct backup *b = c->first + l->current;

	c->read_before = count_bytes(c, l->current + 1);
	cluster_note(c->r->folder->cl, "volume %s: reading backup %s, %s", c->r->request.name,
		     b->name, SIZE_TEXT(backup_find_file(b, &c->r->file->uuid)->bytes));
	return open_file(c->r, b);
}

/* A rekey only wraps the same volume key again, so later keys open an earlier backup too. */
int backup_chain_read(struct cluster *cl, struct backup_chain *c)
{
	struct series *s = &c->r->folder->series;
	struct layers *l = &c->layers;

	c->first = s->at + (series_find_start(s, c->r->backup) - s->at);
	*l = (struct layers){
		.n = (size_t)(c->r->backup - c->first) + 1, .keys = c->keys, .open = open_layer};
	l->at = c->headers = calloc(l->n, sizeof(*c->headers));
	if (!l->at)
		return cluster_fail_memory(cl);
	for (struct xbd_stream_header *h = c->headers; l->current < l->n; l->current++, h++) {
		int err = read_header(c->r, c->first + l->current, h);

		if (!err && GUARD(RESTORE_WHOLE_CHAIN, !follows(h, l->current ? h - 1 : NULL)))
			err = cluster_fail(cl, -EBADMSG, "its stream builds on another backup");
		l->is_damaged = err && err != -ENOMEM;
		if (err)
			return err;
		backup_chain_add_keys(c, &h->keys);
	}
	l->current = l->n - 1;
	c->progress.total = count_bytes(c, 0);
	if (GUARD(RESTORE_ADDS_KEYS, l->nkeys))
		add_newest_keys(c);
	return 0;
}

int backup_chain_explain_damage(struct cluster *cl, const struct backup_chain *c, int err)
{
	struct backup *b = c->first + c->layers.current;
	const struct folder *f = c->r->folder;

	if (folder_has_deleted(f, b))
		return cluster_fail(cl, err,
				    "backup %s was deleted meanwhile: see \"xbd backup list %s\"",
				    b->name, f->path);
	folder_mark_damage(f, b);
	(void)backup_report_stock(f);
	return cluster_fail(cl, err,
			    "backup %s: %s; \"xbd backup verify %s\" shows which are intact",
			    b->name, cl->why, f->path);
}

void backup_chain_free(struct backup_chain *c)
{
	free(c->headers);
}

int backup_chain_follow(struct transfer *t)
{
	backup_chain_note_progress(t->ctx, t->stream.bytes);
	return 0;
}
