/* SPDX-License-Identifier: BSD-2-Clause */
/* Fuzzes what people type: xbd.conf, single values, command lines, tokens, and all key files. */
#include <string.h>

#include "cmd/ignored.h"
#include "input.h"
#include "ops/members/token.h"
#include "serve/frontend/nbd/psk.h"
#include "serve/frontend/nbd/server.h"
#include "sys/config/effect.h"
#include "sys/config/lists.h"
#include "sys/keys/keys.h"
#include "sys/keys/wrapping_key.h"

#define WORDS_MAX 200

static struct xbd_conf defaults;

/* What "xbd config show" prints can be set again, and means the same. */
static void check_round_trip(const struct xbd_conf *c, const struct conf_key *k)
{
	char first[2 * CONF_PATH_MAX], second[sizeof(first)];
	static struct xbd_conf again;

	conf_value_text(c, k, first, sizeof(first));
	XBD_ASSERT(!conf_set(&again, CONF_DOTTED(k), first, NULL, 0));
	conf_value_text(&again, k, second, sizeof(second));
	XBD_ASSERT(!strcmp(first, second));
}

static void read_settings(const char *path)
{
	struct xbd_conf c = defaults;
	char why[CONF_WHY_MAX] = "", before[sizeof(c)];
	size_t n;

	memcpy(before, &c, sizeof(c));
	if (conf_load(path, &c, why, sizeof(why))) {
		XBD_ASSERT(*why && !memcmp((const char *)&c, before, sizeof(c)));
		return;
	}
	XBD_ASSERT(!conf_check(&c, why, sizeof(why)) || *why);
	for (const struct conf_key *k = conf_keys(&n); n--; k++) {
		check_round_trip(&c, k);
		(void)conf_find_override(&c, k);
	}
}

/* "KEY VALUE", as for "xbd config set". */
static void read_value(char *text)
{
	const char *name = strsep(&text, " ");
	struct xbd_conf c = defaults;

	if (text && !conf_set(&c, name, text, NULL, 0))
		check_round_trip(&c, conf_find(name));
}

/* Older hosts get the plain form of a shared list, and newer ones read it again. */
static void read_list(typeof(recipients_parse) *parse, const char *text)
{
	char plain[LIST_TEXT], again[LIST_TEXT], why[CONF_WHY_MAX] = "";

	XBD_ASSERT(!parse(text, plain, why, sizeof(why)) || *why);
	XBD_ASSERT(!strpbrk(plain, " \r\n<>;"));
	XBD_ASSERT(!parse(plain, again, NULL, 0) && !strcmp(plain, again));
}

static void read_command_line(char *text)
{
	char *argv[WORDS_MAX] = {text}, why[CMD_WHY_MAX] = "";
	struct xbd_conf c = defaults;
	struct cmd_line line;
	int argc = 1;

	while (argc < WORDS_MAX && text)
		argv[argc++] = strsep(&text, "\n");
	if (cmd_parse(argc, argv, &line, why, sizeof(why))) {
		XBD_ASSERT(*why);
		return;
	}
	if (!line.cmd)
		return;
	XBD_ASSERT(!cmd_apply(&line, &c, why, sizeof(why)));
	XBD_ASSERT(!cmd_find_ignored(&line, &c, why, sizeof(why)) || *why);
	for (const struct cmd_opt *o = line.cmd->opts; o && o->name; o++) {
		if (o->kind == OPT_NUMBER || o->kind == OPT_SECONDS)
			XBD_ASSERT(cmd_opt_number(&line, o->name, o->min) - o->min <=
				   o->max - o->min);
		if (o->kind == OPT_SIZE || o->kind == OPT_GROWTH)
			(void)cmd_opt_size(&line, o->name, 0);
	}
}

static void read_keys(const char *path, const char *text)
{
	const struct key_source source = {path, "", "vol0"};
	struct wrapping_key key, form;
	struct keys_file file;

	if (!keys_read(path, &file, NULL, 0))
		XBD_ASSERT(file.n && file.n <= KEYS_LINES && file.line[0].id < XBD_KEYS);
	if (wrapping_key_load(&key, &source, NULL, 0))
		return;
	XBD_ASSERT(!memcmp(key.b, text, key.len));
	for (unsigned i = 0; wrapping_key_respell(&key, i, &form); i++)
		XBD_ASSERT(form.len >= WRAPPING_KEY_MIN - 4 && form.len <= sizeof(form.b));
}

static void read_psk(char *text)
{
	char why[NBD_WHY];
	struct nbd_psk psk;

	if (nbd_psk_parse(&psk, "keys.psk", text, why))
		return;
	for (uint32_t i = 0; i < psk.n; i++)
		XBD_ASSERT(psk.user[i].len && nbd_psk_find(&psk, psk.user[i].name) <= &psk.user[i]);
	(void)nbd_psk_find(&psk, "web1");
	nbd_psk_free(&psk);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const readers[])(char *text) = {read_value, read_command_line, read_psk};
	OWNED_TEXT *text = input_text(data, size);
	const char *path = input_file(text, size);
	struct token token;

	if (!*defaults.run_dir)
		conf_defaults(&defaults);
	if (!strstr(text, "@include")) /* it would read this machine's files */
		read_settings(path);
	read_keys(path, text);
	if (strlen(text) < LIST_TEXT) {
		read_list(recipients_parse, text);
		read_list(host_names_parse, text);
		(void)host_names_have(text, "fd00::1");
	}
	if (token_find(text, &token))
		XBD_ASSERT(roster_is_address(token.address));
	for (size_t i = 0; i < sizeof(readers) / sizeof(readers[0]); i++) {
		OWNED_TEXT *copy = input_text(data, size);

		readers[i](copy);
	}
	return 0;
}
