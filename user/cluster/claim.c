/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/claim.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/uuid.h"
#include "cluster/daemons.h"
#include "cluster/text.h"
#include "io/clock.h"
#include "meta/lock.h"

#define POLL_MS 50u
#define WAIT_MS (META_LOCK_TTL_S * 3000u)

static const char *const words[] = {
	[CLAIM_MANAGER] = "manager", [CLAIM_COMMAND] = "command", [CLAIM_PLAN] = "plan",
	[CLAIM_STEP] = "step",	     [CLAIM_EDIT] = "edit",	  [CLAIM_BOOK] = "book",
	[CLAIM_SCRATCH] = "scratch"};

struct name {
	char text[XBD_NAME_MAX + 1];
};

static struct name name_lock(const struct claim *c)
{
	struct name n;

	snprintf(n.text, sizeof(n.text), "%s%s%s", words[c->kind], uuid_zero(&c->uuid) ? "" : "-",
		 uuid_zero(&c->uuid) ? "" : UUID_TEXT(&c->uuid));
	return n;
}

static char *describe_claim(const struct cluster *cl, const struct claim *c)
{
	char host[XBD_NAME_MAX + 1] = "", *text;
	json_t *o;

	(void)gethostname(host, sizeof(host) - 1);
	o = json_pack("{s:o, s:s, s:I}", "holder",
		      json_sprintf("\"xbd %s\" on %s (process %d)", cl->command ? cl->command : "",
				   host, (int)getpid()),
		      "to", c->to ? c->to : "", "blocks", (json_int_t)c->blocks);
	text = o ? json_dumps(o, JSON_COMPACT) : NULL;
	json_decref(o);
	return text;
}

static int explain_busy(struct cluster *cl, struct claim c)
{
	const char *holder;
	json_t *all;

	(void)claims_load(cl, &all);
	holder = claims_find(all, &c);
	cluster_fail(cl, -EBUSY, "%s is working on the %s: retry when it has finished",
		     holder ? holder : "another command",
		     uuid_zero(&c.uuid) ? "cluster" : "volume");
	json_decref(all);
	return -EBUSY;
}

int claim_take(struct cluster *cl, const struct claim *c, unsigned wait_ms)
{
	int64_t end = clock_now_ms() + wait_ms;
	char *text = describe_claim(cl, c);
	int err;

	if (!text)
		return cluster_fail(cl, -ENOMEM, "out of memory");
	while ((err = meta_lock(cl->meta, name_lock(c).text, text)) == -EBUSY &&
	       clock_now_ms() < end)
		clock_sleep_ms(POLL_MS);
	free(text);
	if (err == -EBUSY)
		return explain_busy(cl, *c);
	return err ? cluster_fail_meta(cl, err) : 0;
}

void claim_release(struct cluster *cl, const struct claim *c)
{
	meta_unlock(cl->meta, name_lock(c).text);
}

int claim_volume(struct cluster *cl, struct claim *c, const struct xbd_uuid *volume)
{
	*c = (struct claim){CLAIM_EDIT, *volume};
	return claim_take(cl, c, WAIT_MS);
}

int claim_plan(struct cluster *cl, struct claim *c)
{
	*c = (struct claim){CLAIM_PLAN};
	return claim_take(cl, c, WAIT_MS);
}

int claim_as_command(struct cluster *cl)
{
	struct claim c = {CLAIM_COMMAND};
	int err = xbd_uuid_random(&c.uuid);

	return err ? cluster_fail(cl, err, "cannot get random numbers") : claim_take(cl, &c, 0);
}

int claims_load(struct cluster *cl, json_t **all)
{
	int err = meta_list_locks(cl->meta, all);
	const char *name;
	json_t *text;

	json_object_foreach(*all, name, text)
	{
		json_t *o = json_loads(json_string_value(text), 0, NULL);

		json_object_iter_set_new(*all, json_object_key_to_iter(name),
					 o ? o : json_object());
	}
	return err ? cluster_fail_meta(cl, err) : 0;
}

const char *claims_find(const json_t *all, struct claim *c)
{
	const json_t *o = json_object_size(all) ? json_object_get(all, name_lock(c).text) : NULL;

	if (!o)
		return NULL;
	c->to = daemon_text(o, "to");
	c->blocks = (uint64_t)daemon_number(o, "blocks");
	return *daemon_text(o, "holder") ? daemon_text(o, "holder") : "another command";
}

bool claims_have_command(const json_t *all)
{
	const char *name;
	json_t *o;

	json_object_foreach((json_t *)all, name, o)
	{
		if (!strncmp(name, words[CLAIM_COMMAND], strlen(words[CLAIM_COMMAND])))
			return true;
	}
	return false;
}
