/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/claim.h"

#include <unistd.h>

#include "base/json_text.h"

#define POLL_MS 50u

static const char *const words[] = {
	[CLAIM_MANAGER] = "manager", [CLAIM_COMMAND] = "command", [CLAIM_PLAN] = "plan",
	[CLAIM_STEP] = "step",	     [CLAIM_EDIT] = "edit",	  [CLAIM_BOOK] = "book",
	[CLAIM_SCRUB] = "scrub",     [CLAIM_EXPIRE] = "expire",	  [CLAIM_SCRATCH] = "scratch",
	[CLAIM_SPACE] = "space",     [CLAIM_MIRROR] = "mirror",	  [CLAIM_UPGRADE] = "upgrade",
	[CLAIM_SENDER] = "sender",   [CLAIM_ASKING] = "asking"};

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
	char host[XBD_NAME_MAX + 1] = "";
	json_auto_t *o = NULL;

	(void)gethostname(host, sizeof(host) - 1);
	o = json_pack("{s:o, s:s, s:I}", "holder",
		      json_sprintf("\"xbd %s\" on %s (process %d)", cl->command ? cl->command : "",
				   host, (int)getpid()),
		      "to", c->to ? c->to : "", "blocks", (json_int_t)c->blocks);
	return o ? json_dumps(o, JSON_COMPACT) : NULL;
}

static int explain_busy(struct cluster *cl, struct claim c)
{
	json_auto_t *all = NULL;

	(void)claims_load(cl, &all);
	return cluster_fail(cl, -ERR_LOCKED, "%s is working on the %s: retry when it has finished",
			    claims_find(all, &c) ?: "another command",
			    uuid_zero(&c.uuid) ? "cluster" : "volume");
}

int claim_take(struct cluster *cl, const struct claim *c, unsigned wait_ms)
{
	struct deadline d = {wait_ms, POLL_MS};
	char *text = describe_claim(cl, c);
	int err;

	if (!text)
		return cluster_fail_memory(cl);
	while ((err = meta_lock(cl->meta, name_lock(c).text, text)) == -EBUSY &&
	       !cluster_wait(cl, &d))
		;
	free(text);
	if (!err && c->kind != CLAIM_COMMAND) /* that one only informs managers */
		err = meta_guard_with(cl->meta, name_lock(c).text);
	return err == -EBUSY ? explain_busy(cl, *c) : cluster_result(cl, err);
}

void claim_release(struct cluster *cl, const struct claim *c)
{
	meta_unlock(cl->meta, name_lock(c).text);
}

int claim_plan(struct cluster *cl, struct claim *c)
{
	*c = (struct claim){CLAIM_PLAN};
	return claim_take(cl, c, CLAIM_WAIT_MS);
}

int claim_as_command(struct cluster *cl)
{
	struct claim c = {CLAIM_COMMAND};

	return cluster_new_uuid(cl, &c.uuid) ?: claim_take(cl, &c, 0);
}

static int parse_claims(struct cluster *cl, int err, json_t *const *all)
{
	const char *name;
	json_t *text;

	json_object_foreach(*all, name, text)
	{
		json_t *o = json_loads(json_string_value(text), 0, NULL);

		json_object_iter_set_new(*all, json_object_key_to_iter(name),
					 o ? o : json_object());
	}
	return cluster_result(cl, err);
}

int claims_load(struct cluster *cl, json_t **all)
{
	return parse_claims(cl, meta_list_locks(cl->meta, all), all);
}

int claims_load_between(struct cluster *cl, const char *first, const char *end, json_t **all)
{
	return parse_claims(cl, meta_list_locks_between(cl->meta, first, end, all), all);
}

int claims_load_managers(struct cluster *cl, json_t **all)
{
	return claims_load_between(cl, "manager", "notifier.", all);
}

const char *claims_find(const json_t *all, struct claim *c)
{
	const json_t *o = json_object_size(all) ? json_object_get(all, name_lock(c).text) : NULL;

	if (!o)
		return NULL;
	c->to = get_text(o, "to");
	c->blocks = (uint64_t)json_integer_value(json_object_get(o, "blocks"));
	return json_string_value(json_object_get(o, "holder")) ?: "another command";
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

unsigned claims_count_others(const json_t *all, const struct claim *c)
{
	json_auto_t *seen = json_object();
	const char *name;
	json_t *o;

	json_object_foreach((json_t *)all, name, o)
	{
		const uint64_t blocks = (uint64_t)json_integer_value(json_object_get(o, "blocks"));

		if (!strncmp(name, words[c->kind], strlen(words[c->kind])) &&
		    !strcmp(get_text(o, "to"), c->to) && blocks != c->blocks)
			json_object_set_new(seen, NUMBER(blocks), json_true());
	}
	return (unsigned)json_object_size(seen);
}
