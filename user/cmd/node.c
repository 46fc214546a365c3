/* SPDX-License-Identifier: BSD-2-Clause */
/* node add, node list, node info, node remove, node run, witness run */
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/plural.h"
#include "control/query/daemons.h"
#include "ops/node/node.h"
#include "ops/setup/format.h"
#include "cmd/status.h"
#include "sys/config/paths.h"
#include "sys/io/file.h"

#define NODE_EXEC_FIRST 8
#define WITNESS_DIR	"/var/lib/xbd"
#define WITNESS_BYTES	(48ull << 20)
#define WITNESS_SHARDS	4096u /* as many volumes of up to 64 GiB */

static json_t *node_json(const struct meta_node *n)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:b, s:I, s:s, s:s, s:s, s:s}", "name", n->name,
			 "address", n->addr, "more_addresses", n->more, "store",
			 UUID_TEXT(&n->store), "witness", n->witness, "size", BYTES(n->blocks),
			 "host", n->host, "rack", n->rack, "zone", n->zone, "class", n->class);
}

static void add_disk_json(json_t *o, const struct disk_view *disk)
{
	PACK_INTO(o, "{s:o?, s:s, s:o}", "path", json_string(disk->path), "serial", disk->serial,
		  "scrubbed", number_json(disk->scrubbed));
}

int cmd_node_add(struct cli *c)
{
	struct meta_node n = {0};
	struct sockaddr_storage addr;
	char why[CMD_WHY_MAX];

	if (text_name(c->line.arg[0], "node name", why, sizeof(why)) ||
	    addresses_split(c->line.arg[1], n.addr, n.more, why, sizeof(why)) ||
	    text_addr(n.addr, XBD_PORT, &addr, NULL, why, sizeof(why)))
		return cli_usage(c, "%s", why);
	n.drops_more = strchr(c->line.arg[1], ',');
	snprintf(n.host, sizeof(n.host), "%s", cmd_opt(&c->line, "host") ?: "");
	snprintf(n.rack, sizeof(n.rack), "%s", cmd_opt(&c->line, "rack") ?: "");
	snprintf(n.zone, sizeof(n.zone), "%s", cmd_opt(&c->line, "zone") ?: "");
	snprintf(n.name, sizeof(n.name), "%s", c->line.arg[0]);
	text_addr_format((struct sockaddr *)&addr, n.addr, sizeof(n.addr));
	if (cli_result(c, node_add(&c->cluster, &n, cmd_opt(&c->line, "replace"))))
		return CMD_FAILED;
	cli_print(c, "node %s: %s, store %s, %s%s\n", n.name, ADDRESSES_TEXT(n.addr, n.more),
		  UUID_TEXT(&n.store), SIZE_TEXT(n.blocks * XBD_BLOCK_SIZE),
		  n.witness ? ", witness" : "");
	return cli_json(c, node_json(&n));
}

static int list_nodes(struct cli *c, const struct survey *s, const struct meta_volume *v, size_t nv)
{
	struct out *table = OUT_NEW("NAME", "STATE", "ADDRESS", ">SIZE", ">FREE", ">SHARDS",
				    "WITNESS", "STORE", "CLASS", "HOST", "DISK", "SERIAL");
	json_t *list = json_array();

	for (size_t i = 0; i < s->nodes.n; i++) {
		const struct meta_node *n = &s->nodes.node[i];
		const struct node_live *live = &s->nodes.live[i];
		const char *state = node_state_words[survey_node(s, i).state];
		json_int_t room = BYTES(live->info.blocks_free);
		json_int_t shards = (json_int_t)node_count_shards(n->name, v, nv);
		const struct disk_view disk = survey_node_disk(s, i);
		json_t *o = node_json(n);

		add_disk_json(o, &disk);
		PACK_INTO(o, "{s:s, s:s, s:I, s:I}", "state", state, "why", live->why, "free", room,
			  "shards", shards);
		json_array_append_new(list, o);
		OUT_ROW(table, n->name, state, ADDRESSES_TEXT(n->addr, n->more),
			SIZE_CELL(BYTES(n->blocks)), live->answers ? SIZE_CELL(room) : "",
			NUMBER(shards), n->witness ? "yes" : "no", UUID_TEXT(&n->store), n->class,
			survey_node_host(s, i), disk.path, disk.serial);
	}
	cli_table(c, table);
	if (!s->nodes.n)
		cli_print(c, "no nodes; register one with \"xbd node add\"\n");
	if (!c->line.json)
		status_print_findings(&s->findings);
	return cli_pack(c, "{s:o, s:o}", "nodes", list, "warnings", findings_json(&s->findings));
}

int cmd_node_list(struct cli *c)
{
	struct survey s = {.cl = &c->cluster};
	struct meta_volume *v;
	size_t nv;
	int err = cli_list_volumes(c, &v, &nv);

	if (err)
		return err;
	/* A daemon of this host may know more about a cause. */
	(void)daemons_query(&s.daemons, c->conf.run_dir, NULL, "status");
	survey_daemons(&s);
	err = cli_result(c, survey_query_nodes(&s));
	if (!err) {
		survey_check_nodes(&s, NULL, true);
		survey_name_nodes(&s, NULL);
		err = list_nodes(c, &s, v, nv);
	}
	meta_volume_list_free(v, nv);
	survey_free(&s);
	return err;
}

static void info_text(const struct meta_node *n, const struct xbd_info *info)
{
	const struct finding_args args = {
		.node = n->name, .address = n->addr, .reason = "see its log"};
	enum finding_code code = node_state_code(node_state_of(info, &n->store));
	bool same = uuid_equal(&n->store, &info->store);
	char text[FINDING_TEXT_MAX];

	printf("node      %s%s\n", n->name, n->witness ? " (witness)" : "");
	printf("address   %s\n", ADDRESSES_TEXT(n->addr, n->more));
	if (*n->class)
		printf("class     %s\n", n->class);
	printf("state     %s%s%s\n", code ? out_red() : "",
	       code ? finding_format(code, &args, text) : "running", out_plain());
	printf("store     %s\n", UUID_TEXT(&info->store));
	if (!same)
		printf("metadata  %s\n", UUID_TEXT(&n->store));
	printf("size      %s, %s free\n", SIZE_TEXT(info->blocks * XBD_BLOCK_SIZE),
	       SIZE_TEXT(info->blocks_free * XBD_BLOCK_SIZE));
	printf("shards    %u\n", info->shards);
	printf("uptime    %llu s, start number %llu\n", (unsigned long long)info->alive_ms / 1000,
	       (unsigned long long)info->boot);
}

static json_t *info_json(const struct meta_node *n, const struct xbd_info *info)
{
	json_t *o = node_json(n);

	PACK_INTO(o, "{s:{s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:b, s:b, s:b}}", "live", "store",
		  UUID_TEXT(&info->store), "cluster", UUID_TEXT(&info->cluster), "boot",
		  (json_int_t)info->boot, "size", BYTES(info->blocks), "free",
		  BYTES(info->blocks_free), "shards", (json_int_t)info->shards, "alive_ms",
		  (json_int_t)info->alive_ms, "witness", !!(info->flags & XBD_INFO_WITNESS),
		  "failed", !!(info->flags & XBD_INFO_FAILED), "no_space",
		  !!(info->flags & XBD_INFO_NOSPACE));
	return o;
}

static void print_disk(const char *host, const struct disk_view *disk)
{
	if (*host)
		printf("host      %s\n", host);
	if (*disk->path)
		printf("disk      %s%s%s\n", disk->path, *disk->serial ? ", serial number " : "",
		       disk->serial);
	if (disk->scrubbed > 0)
		printf("scrub     the last pass ended at %s\n", TIME_CELL(disk->scrubbed));
	else if (!disk->scrubbed)
		puts("scrub     no pass has ended yet");
}

int cmd_node_info(struct cli *c)
{
	struct survey s = {.cl = &c->cluster};
	struct xbd_info info;
	struct disk_view disk;
	struct meta_node n;
	json_t *o;
	int err = cli_open(c) ?: cli_result(c, node_ask(&c->cluster, c->line.arg[0], &n, &info));

	if (err)
		return err;
	/* Without these, only the disk is unknown. */
	(void)daemons_query(&s.daemons, c->conf.run_dir, n.name, "status");
	(void)host_views_load(&c->cluster, &s.roster, &s.hosts);
	s.nodes = (struct nodes){.node = &n, .n = 1};
	disk = survey_node_disk(&s, 0);
	o = info_json(&n, &info);
	add_disk_json(o, &disk);
	if (!c->line.json) {
		info_text(&n, &info);
		print_disk(survey_node_host(&s, 0), &disk);
	}
	s.nodes = (struct nodes){0};
	survey_free(&s);
	return cli_json(c, o);
}

static int stop_waiting(struct cli *c, const char *name)
{
	json_auto_t *volumes = json_array();

	if (cli_open(c) || cli_result(c, node_stop_waiting(&c->cluster, name, volumes)))
		return CMD_FAILED;
	if (!json_array_size(volumes))
		cli_print(c, "no volume with a majority waits for node %s\n", name);
	else
		cli_print(c, "node %s: %zu volume%s can open without it\n", name,
			  json_array_size(volumes), PLURAL(json_array_size(volumes)));
	return cli_pack(c, "{s:s, s:O}", "name", name, "volumes", volumes);
}

int cmd_node_set(struct cli *c)
{
	const char *name = c->line.arg[0], *class = cmd_opt(&c->line, "class");

	if (!class == !cmd_opt(&c->line, "stop-waiting"))
		return cli_usage(c, "give either --class or --stop-waiting");
	if (!class)
		return stop_waiting(c, name);
	if (cli_open(c) || cli_result(c, node_set_class(&c->cluster, name, class)))
		return CMD_FAILED;
	cli_print(c, "node %s: class %s\n", name, class);
	return cli_pack(c, "{s:s, s:s}", "name", name, "class", class);
}

int cmd_node_remove(struct cli *c)
{
	if (cli_open(c) || cli_result(c, node_remove(&c->cluster, c->line.arg[0], false)))
		return CMD_FAILED;
	cli_print(c, "node %s: removed\n", c->line.arg[0]);
	return cli_pack(c, "{s:s, s:b}", "name", c->line.arg[0], "removed", true);
}

/* Executes xbdd with the options in `first`; those of the command line override them. */
static int node_exec(struct cli *c, char *const *first)
{
	char *args[NODE_EXEC_FIRST + CMD_OPTS_MAX + 8 + 2], program[4096];
	unsigned n = 0;

	(void)setup_find_xbdd(program, sizeof(program));
	args[n++] = "xbdd";
	for (; *first; first++) {
		XBD_ASSERT(n <= NODE_EXEC_FIRST);
		args[n++] = *first;
	}
	for (unsigned i = 0; i < c->line.nvalues; i++) {
		const struct cmd_value *v = &c->line.value[i];

		if (asprintf(&args[n++], *v->text ? "--%s=%s" : "--%s", v->opt->name, v->text) < 0)
			return cli_error(c, -ENOMEM, "out of memory");
	}
	args[n] = NULL;
	execvp(program, args);
	return cli_errno(c, "run", program);
}

int cmd_node_run(struct cli *c)
{
	return node_exec(c, (char *[]){NULL});
}

/* The first start makes the file. */
static int prepare_witness(struct cli *c, const char *path)
{
	struct stat st;
	int err;

	if (!stat(path, &st))
		return 0;
	if (errno != ENOENT)
		return cli_errno(c, "open", path);
	err = strncmp(path, WITNESS_DIR "/", sizeof(WITNESS_DIR)) ? 0 : path_make_dir(WITNESS_DIR);
	if (err)
		return cli_error(c, file_error(err),
				 "cannot create " WITNESS_DIR
				 ": %s; use --store PATH for another location",
				 xbd_strerror(err));
	err = cli_result(c, format_new_file(&c->cluster, path, WITNESS_BYTES, WITNESS_SHARDS));
	if (!err)
		cli_note("created %s: this is a new witness", path);
	return err;
}

/* The storage daemon as a node that only votes, with defaults for all but its address. */
int cmd_witness_run(struct cli *c)
{
	struct conf_node *n = &c->conf.node;
	char name[XBD_NAME_MAX + 16], store[CONF_PATH_MAX + 16];
	char *first[] = {"--vote-only", name, store, "--transport=udp", NULL};

	if (!n->listen[0])
		return cli_usage(c, "an address is required: use --listen ADDR[:PORT] or set "
				    "node.listen in the configuration file");
	if (!n->name[0])
		snprintf(n->name, sizeof(n->name), "witness");
	if (!n->store[0])
		snprintf(n->store, sizeof(n->store), WITNESS_DIR "/%s.store", n->name);
	if (n->transport) /* not the default: the configuration file asks for it */
		first[3] = NULL;
	snprintf(name, sizeof(name), "--name=%s", n->name);
	snprintf(store, sizeof(store), "--store=%s", n->store);
	return prepare_witness(c, n->store) ? CMD_FAILED : node_exec(c, first);
}
