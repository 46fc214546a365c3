/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/host/apply.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plural.h"
#include "sys/config/paths.h"
#include "ops/host/settings.h"
#include "sys/io/file.h"

#define FILE_BYTES_MAX (1u << 20)

static void __attribute__((format(printf, 2, 3))) report(struct apply *a, const char *fmt, ...)
{
	char line[PATH_MAX + 8];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	a->tell(a->ctx, line);
}

/* One at a time. A descriptor, or negative errno. */
static int lock_dir(struct apply *a, const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0 && !flock(fd, LOCK_EX))
		return fd;
	return FILE_FAIL(a->why, -errno, "open", dir);
}

static int save_record(struct apply *a, const char *dir, const json_t *record)
{
	int err = a->dry_run ? 0 : record_save(dir, record);

	return err ? SET_WHY(a->why, file_error(err), "cannot write %s/" RECORD_FILE ": %s", dir,
			     xbd_strerror(err))
		   : 0;
}

/* ---- network cards --------------------------------------------------------------------------- */

/* Turning flow rules on or off resets some NICs. */
static int run_step(struct apply *a, const struct steer_before *before,
		    const struct steer_step *step)
{
	int err;

	if (step->kind != STEER_TURN_ON && step->kind != STEER_TURN_OFF)
		return steer_run(before->card, step, before);
	if (!link_change_begin(&a->change, before->index))
		return -ENOLINK;
	err = steer_run(before->card, step, before);
	link_change_end(&a->change);
	return err;
}

/* How far the steps came; *err says why not further. */
static uint32_t run_steps(struct apply *a, const struct steer_before *before,
			  const struct steer_step *step, uint32_t n, int *err)
{
	char line[128];

	*err = 0;
	for (uint32_t i = 0; i < n; i++) {
		steer_text(before->card, &step[i], line, sizeof(line));
		a->tell(a->ctx, line);
		*err = a->dry_run ? 0 : run_step(a, before, &step[i]);
		if (*err == -EINVAL && step[i].kind == STEER_RESTORE) {
			a->tell(a->ctx, "# that table names queues that no longer exist; using the "
					"driver's default");
			*err = steering_set_table(before->card, NULL, 0);
		}
		/* some drivers have rules that cannot be turned off; and without its own table a
		 * card only sends more packets to the stores' queues, which pass them on */
		if (*err == -EOPNOTSUPP &&
		    (step[i].kind == STEER_TURN_ON || step[i].kind == STEER_SPREAD))
			*err = 0;
		if (*err)
			return i;
	}
	return n;
}

static int undo_card(struct apply *a, const struct steer_before *before)
{
	struct steer_step *step = calloc(STEER_STEPS_MAX, sizeof(*step));
	struct steering now;
	uint32_t n, at;
	char line[128];
	int err = step ? steering_read(before->card, &now) : -ENOMEM;

	if (!err) {
		n = steer_undo_steps(&now, before, step);
		at = run_steps(a, before, step, n, &err);
		if (err) {
			steer_text(before->card, &step[at], line, sizeof(line));
			SET_WHY(a->why, err, "%s: %s", line, xbd_strerror(err));
		}
	} else {
		SET_WHY(a->why, err, "%s: %s", before->card, xbd_strerror(err));
	}
	free(step);
	return err;
}

/* What the card did before is recorded before it is changed. 1 = nothing is to be done. */
static int remember_card(struct apply *a, struct server_card *card, const struct steer_want *want,
			 struct steer_before *before)
{
	struct host *h = a->host;
	bool known = record_get_card(h->record, card->name, before);
	int err;

	if (!known) {
		if (!want->rules)
			return 1;
		memset(before, 0, sizeof(*before));
		snprintf(before->card, sizeof(before->card), "%s", card->name);
		before->index = if_nametoindex(card->name);
		err = steering_read(card->name, &before->was);
		if (err)
			return SET_WHY(a->why, err, "%s: %s", card->name, xbd_strerror(err));
	}
	if (!steer_claim(before, want) && known)
		return 0;
	record_put_card(h->record, before);
	return save_record(a, h->dir, h->record);
}

static void forget_card(struct host *h, const char *card)
{
	json_object_del(json_object_get(h->record, "cards"), card);
}

/* The driver takes no rule: the card becomes as it was, and its stores do without. */
static int accept_refusal(struct apply *a, struct server_card *card,
			  const struct steer_before *before, int refused)
{
	int err = undo_card(a, before);

	if (err)
		return err;
	card->steers = false;
	snprintf(card->why, sizeof(card->why), "its driver rejects flow rules for UDP ports (%s)",
		 xbd_strerror(refused));
	report(a, "# %s: %s", card->name, card->why);
	forget_card(a->host, card->name);
	if (refused == -EOPNOTSUPP || refused == -EINVAL)
		record_refuse(a->host->record, card->name, card->why);
	err = save_record(a, a->host->dir, a->host->record);
	return err ? err : host_plan(a->host, a->why, sizeof(a->why));
}

/* 0, negative error, or 1: the plan has changed. */
static int steer_card(struct apply *a, size_t i)
{
	struct host *h = a->host;
	struct server_card *card = &h->inv.card[i];
	struct steer_step *step;
	struct steer_before before;
	struct steer_want want;
	struct steering now;
	uint32_t n, at;
	int err;

	steer_find_want(&h->server, &h->plan, i, &want);
	err = remember_card(a, card, &want, &before);
	if (err)
		return err > 0 ? 0 : err;
	if (!want.rules) {
		err = undo_card(a, &before);
		forget_card(h, card->name);
		return err;
	}
	step = calloc(STEER_STEPS_MAX, sizeof(*step));
	err = step ? steering_read(card->name, &now) : -ENOMEM;
	if (err) {
		free(step);
		return SET_WHY(a->why, err, "%s: %s", card->name, xbd_strerror(err));
	}
	n = steer_apply_steps(&now, &want, &before, step);
	at = run_steps(a, &before, step, n, &err);
	if (err && step[at].kind == STEER_ADD)
		err = accept_refusal(a, card, &before, err) ? -EIO : 1;
	else if (err)
		SET_WHY(a->why, err, "%s: %s", card->name, xbd_strerror(err));
	free(step);
	return err;
}

/* A refusal changes what the stores of other cards get, too. */
static int steer_cards(struct apply *a)
{
	int err = 0;

	for (size_t i = 0; i < a->host->inv.cards && err >= 0; i++) {
		err = steer_card(a, i);
		if (err == 1)
			i = (size_t)-1;
	}
	return err < 0 ? err : 0;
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

	report(a, "write %s", path);
	if (a->dry_run)
		return 0;
	if (!json_object_get(files, path))
		err = remember_file(a, files, path)
			      ?: save_record(a, a->host->dir, a->host->record);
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
	err = save_record(a, h->dir, h->record);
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
	int lock = -1, err;

	/* A removed node leaves its disk, queue and CPU behind, which no settings name. */
	h->restore = a->cards_only && host_is_applied(h->config);
	err = a->cards_only ? host_plan(h, a->why, sizeof(a->why)) ?: check_settings(a) : 0;
	if (err || (h->restore && !h->plan.seats))
		return err;

	if (!h->plan.seats)
		return SET_WHY(a->why, -ENOENT,
			       "this machine has no store; create one with \"xbd store format\"");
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
		lock = lock_dir(a, h->dir);
		if (lock < 0)
			return lock;
	}
	err = steer_cards(a);
	if (!err && !a->cards_only)
		err = write_settings(a);
	if (lock >= 0)
		close(lock);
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
		one = record_get_card(record, card, &before) ? undo_card(a, &before) : 0;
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

		report(a, "%s %s", verb, path);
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
	int err, lock;

	if (access(dir, F_OK))
		return 0;
	lock = lock_dir(a, dir);
	if (lock < 0)
		return lock;
	record = record_load(dir, a->why, sizeof(a->why));
	err = record ? restore_cards(a, record) : -XBD_ECONFIG;
	if (!err && !a->cards_only)
		err = restore_files(a, record);
	if (!err && !a->dry_run && !a->cards_only) {
		err = record_remove(dir);
		(void)rmdir(dir); /* unless something of others is in it */
	}
	json_decref(record);
	close(lock);
	return err;
}

/* ---- deviations ------------------------------------------------------------------------------ */

static void check_step(struct apply *a, const char *card, const struct steer_step *s)
{
	switch (s->kind) {
	case STEER_ADD:
		report(a, "%s: the flow rule that sends UDP port %u to queue %u is missing", card,
		       s->rule.port, s->rule.queue);
		break;
	case STEER_DELETE:
		report(a, "%s: an outdated flow rule sends UDP port %u to queue %u", card,
		       s->rule.port, s->rule.queue);
		break;
	case STEER_SPREAD:
		report(a,
		       "%s: other traffic arrives on the stores' queues: RSS covers more than the "
		       "first %u queue%s",
		       card, s->queues, PLURAL(s->queues));
		break;
	default:
		break;
	}
}

static void check_card(struct apply *a, size_t i)
{
	struct host *h = a->host;
	const char *card = h->inv.card[i].name;
	struct steer_step *step = calloc(STEER_STEPS_MAX, sizeof(*step));
	struct steer_before before;
	struct steer_want want;
	struct steering now;
	uint32_t n;

	steer_find_want(&h->server, &h->plan, i, &want);
	if (step && want.rules && !steering_read(card, &now)) {
		if (!record_get_card(h->record, card, &before))
			before = (struct steer_before){.was = now};
		steer_claim(&before, &want);
		n = steer_apply_steps(&now, &want, &before, step);
		for (uint32_t k = 0; k < n; k++)
			check_step(a, card, &step[k]);
	}
	free(step);
}

void apply_check(struct apply *a)
{
	struct host *h = a->host;
	char *text;

	for (size_t i = 0; i < h->inv.cards; i++)
		check_card(a, i);
	for (size_t i = 0; i < h->plan.seats; i++) {
		const struct server_seat *s = &h->plan.seat[i];

		if (s->disk < 0 || settings_make(h, s, &text, a->why, sizeof(a->why)) || !text)
			continue;
		report(a,
		       "%s: its settings no longer match this machine: queues, CPUs or disks have "
		       "changed",
		       s->name);
		free(text);
	}
}
