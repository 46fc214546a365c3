/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/apply.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/paths.h"
#include "ops/host/settings.h"
#include "ops/host/steer_card.h"
#include "sys/io/file.h"
#include "sys/io/lock.h"

#define FILE_BYTES_MAX (1u << 20)

/* One at a time. On success, unlock_dir() follows. */
static int lock_dir(struct apply *a, const char *dir, struct lock *lock)
{
	int err;

	*lock = (struct lock){.fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	if (lock->fd < 0)
		return FILE_FAIL(a->why, -errno, "open", dir);
	err = lock_take(lock, LOCK_FOREVER);
	if (err)
		close(lock->fd);
	return err ? FILE_FAIL(a->why, err, "lock", dir) : 0;
}

static void unlock_dir(struct lock *lock)
{
	lock_release(lock);
	close(lock->fd);
}

/* A refusal changes what the stores of other NICs get, too. */
static int steer_cards(struct apply *a)
{
	int err = 0;

	for (size_t i = 0; i < a->host->inv.cards && !err; i++) {
		uint64_t refusing = a->host->refusing;

		err = steer_card(a, i) ?: host_plan(a->host, a->why, sizeof(a->why));
		if (a->host->refusing & ~refusing)
			i = (size_t)-1;
	}
	return err;
}

/* ---- settings of stores ---------------------------------------------------------------------- */

/* An undo restores this text, and removes the file if it is null, so it must be complete. */
static int remember_file(struct apply *a, json_t *files, const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), err = 0;
	char *text;
	ssize_t n;

	if (fd < 0 && errno == ENOENT)
		return json_object_set_new(files, path, json_null()) ? -ENOMEM : 0;
	if (fd < 0)
		return FILE_FAIL(a->why, -errno, "read", path);
	text = malloc(FILE_BYTES_MAX);
	n = text ? file_read_all(fd, text, FILE_BYTES_MAX) : -ENOMEM;
	close(fd);
	if (n < 0)
		err = FILE_FAIL(a->why, (int)n, "read", path);
	else if (n == FILE_BYTES_MAX ||
		 json_object_set_new(files, path, json_stringn(text, (size_t)n)))
		err = SET_WHY(a->why, -XBD_EFILE, "%s is too long or not UTF-8: move it away",
			      path);
	free(text);
	return err;
}

static void remember_stores(struct host *h)
{
	json_t *stores = record_part(h->record, "stores");

	for (size_t i = 0; i < h->plan.seats; i++) {
		const struct server_seat *s = &h->plan.seat[i];
		char uuid[XBD_UUID_TEXT];

		xbd_uuid_text(&s->store, uuid);
		json_object_set_new(stores, s->name,
				    json_pack("{s:s,s:s}", "store", uuid, "place", s->place));
	}
}

static int write_file(struct apply *a, const char *path, const char *text)
{
	json_t *files = record_part(a->host->record, "files");
	int err = 0;

	apply_report(a, "write %s", path);
	if (a->dry_run)
		return 0;
	if (!json_object_get(files, path))
		err = remember_file(a, files, path)
			      ?: apply_save_record(a, a->host->dir, a->host->record);
	if (!err) {
		err = file_replace(path, text);
		if (err)
			err = FILE_FAIL(a->why, err, "write", path);
	}
	return err;
}

static int write_settings(struct apply *a)
{
	struct host *h = a->host;
	char path[PATH_MAX], *text;
	int err = 0;

	remember_stores(h);
	err = apply_save_record(a, h->dir, h->record);
	for (size_t i = 0; i < h->plan.seats && !err; i++) {
		if (h->plan.seat[i].disk < 0)
			continue;
		err = settings_make(h, &h->plan.seat[i], &text, a->why, sizeof(a->why));
		settings_path(h, &h->plan.seat[i], path, sizeof(path));
		a->changed[i] = text;
		if (!err && text)
			err = write_file(a, path, text);
		free(text);
	}
	return err;
}

/* Before a NIC is changed. At boot, addresses come late: one that is missing now is not gone. */
static int check_settings(struct apply *a)
{
	struct host *h = a->host;
	json_auto_t *old = json_object();
	int err = 0;

	for (size_t i = 0; i < h->plan.seats && !err; i++) {
		const struct server_seat *s = &h->plan.seat[i];
		char path[PATH_MAX], *text = NULL;

		if (s->disk < 0) /* it keeps its seat */
			continue;
		err = settings_make(h, s, &text, a->why, sizeof(a->why));
		settings_path(h, s, path, sizeof(path));
		if (text && a->cards_only)
			err = SET_WHY(a->why, -EAGAIN,
				      "the settings of %s do not match this machine: an address, "
				      "queue or CPU is missing",
				      s->name);
		else if (text && !json_object_get(json_object_get(h->record, "files"), path))
			err = remember_file(a, old, path);
		free(text);
	}
	return err;
}

int apply_plan(struct apply *a)
{
	struct host *h = a->host;
	struct lock lock = {.fd = -1};
	int err;

	/* A removed node leaves its disk, queue and CPU behind, which no settings name. */
	h->restore = a->cards_only && host_is_applied(h->config);
	err = a->cards_only ? host_plan(h, a->why, sizeof(a->why)) ?: check_settings(a) : 0;
	if (err || (h->restore && !h->plan.seats))
		return err;

	if (!h->plan.seats)
		return SET_WHY(a->why, -ENOENT,
			       "this machine has no store; \"xbd host plan\" lists its disks");
	if (!h->inv.addresses)
		return SET_WHY(a->why, -EADDRNOTAVAIL, "no NIC has an address to listen on%s%s",
			       *h->conf->node.listen ? ": node.listen is " : "",
			       h->conf->node.listen);
	if (!a->cards_only)
		err = record_check_dir(h->dir, a->why, sizeof(a->why)) ?: check_settings(a);
	if (err)
		return err;
	if (!a->dry_run) {
		err = path_make_dir(h->dir);
		if (err)
			return SET_WHY(a->why, file_error(err), "cannot create %s: %s", h->dir,
				       xbd_strerror(err));
		err = lock_dir(a, h->dir, &lock);
		if (err)
			return err;
	}
	err = steer_cards(a);
	if (!err && !a->cards_only)
		err = write_settings(a);
	if (lock.fd >= 0)
		unlock_dir(&lock);
	return err;
}

/* ---- back ------------------------------------------------------------------------------------ */

static int restore_cards(struct apply *a, const json_t *record)
{
	struct steer_before before;
	const char *card;
	int err = 0, one;
	json_t *o;

	json_object_foreach(json_object_get(record, "cards"), card, o)
	{
		one = record_get_card(record, card, &before) ? steer_card_undo(a, &before) : 0;
		err = err ? err : one;
	}
	return err;
}

static int restore_files(struct apply *a, const json_t *record)
{
	const char *path;
	int err = 0;
	json_t *was;

	json_object_foreach(json_object_get(record, "files"), path, was)
	{
		const char *text = json_string_value(was), *verb = text ? "restore" : "rm";

		apply_report(a, "%s %s", verb, path);
		if (a->dry_run)
			continue;
		if (text)
			err = file_replace(path, text);
		else
			err = unlink(path) && errno != ENOENT ? -errno : 0;
		if (err)
			return SET_WHY(a->why, file_error(err), "%s %s: %s", verb, path,
				       xbd_strerror(err));
	}
	return 0;
}

int apply_undo(struct apply *a, const char *dir)
{
	json_t *record;
	struct lock lock;
	int err;

	if (access(dir, F_OK))
		return 0;
	err = lock_dir(a, dir, &lock);
	if (err)
		return err;
	record = record_load(dir, a->why, sizeof(a->why));
	err = record ? restore_cards(a, record) : -XBD_ECONFIG;
	if (!err && !a->cards_only)
		err = restore_files(a, record);
	if (!err && !a->dry_run && !a->cards_only) {
		err = record_remove(dir);
		(void)unlinkat(lock.fd, LOCK_GUARD_NAME, 0);
		(void)rmdir(dir); /* unless something of others is in it */
	}
	json_decref(record);
	unlock_dir(&lock);
	return err;
}

/* ---- deviations ------------------------------------------------------------------------------ */

void apply_check(struct apply *a)
{
	struct host *h = a->host;
	char *text;

	for (size_t i = 0; i < h->inv.cards; i++)
		steer_card_check(a, i);
	for (size_t i = 0; i < h->plan.seats; i++) {
		const struct server_seat *s = &h->plan.seat[i];

		if (s->disk < 0 || settings_make(h, s, &text, a->why, sizeof(a->why)) || !text)
			continue;
		apply_report(
			a,
			"%s: its settings no longer match this machine: queues, CPUs or disks have "
			"changed",
			s->name);
		free(text);
	}
}
