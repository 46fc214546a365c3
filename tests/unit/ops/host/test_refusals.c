/* SPDX-License-Identifier: BSD-2-Clause */
/* Whatever a NIC refuses, the set-up succeeds. The driver is an ioctl() for the name "lo". */
#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "ops/host/apply.h"

#define TABLE 64u
#define KEY   40u

static struct {
	uint32_t queues, rss_queues, flags, rules, table[TABLE];
	struct ethtool_rx_flow_spec rule[4];
	const char *firmware;
	bool needs_key;	     /* like ice */
	uint32_t refused[2]; /* commands */
	int error;
	unsigned changes, unbracketed;
	bool is_bracketed;
} nic;

static char root[64], config[128], said[4096];
static struct xbd_conf conf;
static struct host host;
static unsigned stores;

int __wrap_ioctl(int fd, unsigned long request, struct ifreq *req);
bool __wrap_link_change_begin(struct link_change *c, unsigned index);
void __wrap_link_change_end(struct link_change *c);
uint64_t __wrap_rights_missing(uint64_t wanted);

bool __wrap_link_change_begin(struct link_change *c, unsigned index)
{
	return nic.is_bracketed = true;
}

void __wrap_link_change_end(struct link_change *c)
{
	nic.is_bracketed = false;
}

uint64_t __wrap_rights_missing(uint64_t wanted)
{
	return 0;
}

static int set_table(const struct ethtool_rxfh_indir *t)
{
	for (uint32_t i = 0; i < t->size; i++)
		if (t->ring_index[i] >= nic.rss_queues)
			return EINVAL;
	for (uint32_t i = 0; i < TABLE; i++)
		nic.table[i] = t->size ? t->ring_index[i] : i % nic.rss_queues;
	return 0;
}

static int change(uint32_t cmd, void *data)
{
	const struct ethtool_rxnfc *r = data;
	bool is_refused = cmd == nic.refused[0] || cmd == nic.refused[1];

	nic.changes++;
	nic.unbracketed +=
		(cmd == ETHTOOL_SFLAGS || cmd == ETHTOOL_SRXFHINDIR) && !nic.is_bracketed;
	if (cmd == ETHTOOL_SRXFHINDIR) /* like bnxt, which keeps the table if it cannot reopen */
		return set_table(data) ?: is_refused ? nic.error : 0;
	if (is_refused)
		return nic.error;
	if (cmd == ETHTOOL_SFLAGS)
		nic.flags = ((struct ethtool_value *)data)->data;
	else if (cmd == ETHTOOL_SRXCLSRLINS)
		nic.rule[nic.rules++] = r->fs;
	else
		nic.rules--;
	return 0;
}

static int read_table(uint32_t cmd, void *data)
{
	struct ethtool_rxfh_indir *alone = data;
	struct ethtool_rxfh *both = data;

	if (cmd == ETHTOOL_GRXFHINDIR) {
		if (alone->size && nic.needs_key)
			return EINVAL;
		memcpy(alone->ring_index, nic.table, alone->size * sizeof(*nic.table));
		alone->size = TABLE;
		return 0;
	}
	if (!nic.needs_key || (both->indir_size && both->key_size != KEY))
		return EINVAL;
	memcpy(both->rss_config, nic.table, both->indir_size * sizeof(*nic.table));
	both->indir_size = TABLE;
	both->key_size = KEY;
	return 0;
}

static int run_command(uint32_t cmd, void *data)
{
	struct ethtool_rxnfc *r = data;

	switch (cmd) {
	case ETHTOOL_GDRVINFO:
		snprintf(((struct ethtool_drvinfo *)data)->fw_version, ETHTOOL_FWVERS_LEN, "%s",
			 nic.firmware);
		return 0;
	case ETHTOOL_GFLAGS:
		((struct ethtool_value *)data)->data = nic.flags;
		return 0;
	case ETHTOOL_GRXRINGS:
		r->data = nic.rss_queues;
		return 0;
	case ETHTOOL_GRXCLSRLALL:
		for (uint32_t i = 0; i < nic.rules; i++)
			r->rule_locs[i] = i;
		return 0;
	case ETHTOOL_GRXCLSRLCNT:
		r->rule_cnt = nic.rules;
		r->data = RX_CLS_LOC_SPECIAL;
		return 0;
	case ETHTOOL_GRXCLSRULE:
		r->fs = nic.rule[r->fs.location];
		return 0;
	case ETHTOOL_GRXFHINDIR:
	case ETHTOOL_GRSSH:
		return read_table(cmd, data);
	case ETHTOOL_SFLAGS:
	case ETHTOOL_SRXFHINDIR:
	case ETHTOOL_SRXCLSRLINS:
	case ETHTOOL_SRXCLSRLDEL:
		return change(cmd, data);
	default:
		return EOPNOTSUPP;
	}
}

int __wrap_ioctl(int fd, unsigned long request, struct ifreq *req)
{
	void *data = req->ifr_data;

	errno = request == SIOCETHTOOL ? run_command(*(uint32_t *)data, data) : EOPNOTSUPP;
	return errno ? -1 : 0;
}

static void plug_in(uint32_t queues, uint32_t rss_queues)
{
	memset(&nic, 0, sizeof(nic));
	nic.queues = queues;
	nic.rss_queues = rss_queues;
	nic.firmware = "1.0";
	set_table(&(struct ethtool_rxfh_indir){0});
	stores = 1;
	snprintf(root, sizeof(root), "/tmp/xbd-refusals-XXXXXX");
	assert_non_null(mkdtemp(root));
	snprintf(config, sizeof(config), "%s/xbd.conf", root);
	conf_defaults(&conf);
}

static void read_host(void)
{
	struct known_files files = {.dir = host.dir, .config = config, .conf = &conf};
	struct inventory *inv = &host.inv;

	host = (struct host){.conf = &conf, .config = config, .inv.name = "s1"};
	assert_int_equal(conf_node_dir(config, host.dir, sizeof(host.dir)), 0);
	while (inv->disks < stores) {
		inv->disk = inventory_grow(inv->disk, inv->disks, sizeof(*inv->disk));
		inv->disk[inv->disks] = (struct server_disk){.path = "/dev/none", .numa = -1};
		inv->disk[inv->disks].store.b[0] = (uint8_t)(inv->disks + 1);
		inv->disks++;
	}
	inv->card = inventory_grow(NULL, inv->cards++, sizeof(*inv->card));
	*inv->card = (struct server_card){"lo", .queues = nic.queues, .numa = -1, .steers = true};
	inv->address = inventory_grow(NULL, inv->addresses++, sizeof(*inv->address));
	*inv->address = (struct server_address){"10.0.0.1", .cards = 1};
	files.record = host.record = record_load(host.dir, NULL, 0);
	assert_int_equal(known_read_files(&host.known, inv, &files, NULL, 0), 0);
	assert_int_equal(host_plan(&host, NULL, 0), 0);
}

static void note(void *ctx, const char *line)
{
	if (line[0] == '#' || ctx)
		snprintf(said + strlen(said), sizeof(said) - strlen(said), "%s\n", line);
}

/* Returns the number of requests to change the NIC. */
static unsigned apply(bool at_boot)
{
	struct apply a = {.host = &host, .tell = note, .cards_only = at_boot};

	read_host();
	nic.changes = 0;
	said[0] = 0;
	assert_int_equal(apply_plan(&a), 0);
	assert_int_equal(nic.unbracketed, 0);
	host_free(&host);
	return nic.changes;
}

static void expect_nothing_left(bool at_boot)
{
	assert_int_equal(apply(at_boot), 0);
	assert_string_equal(said, "");
}

static void expect_no_deviation(void)
{
	read_host();
	apply_check(&(struct apply){.host = &host, .tell = note, .ctx = said});
	host_free(&host);
	assert_null(strstr(said, "lo: "));
}

static bool has_default_table(void)
{
	for (uint32_t i = 0; i < TABLE; i++)
		if (nic.table[i] != i % nic.rss_queues)
			return false;
	return true;
}

static void unplug(void)
{
	nic.refused[0] = nic.refused[1] = 0;
	assert_int_equal(apply_undo(&(struct apply){.tell = note}, host.dir), 0);
	assert_true(!nic.rules && !nic.flags && has_default_table());
	assert_int_equal(rmdir(root), 0);
}

static void the_table_names_only_queues_that_rss_reaches(void **state)
{
	plug_in(32, 16);
	apply(false);
	assert_string_equal(said, "");
	assert_int_equal(nic.rule[0].ring_cookie, 31);
	assert_true(has_default_table());
	expect_nothing_left(false);
	unplug();
}

static void a_table_is_read_with_its_key(void **state)
{
	plug_in(8, 8);
	nic.needs_key = true;
	apply(false);
	assert_int_equal(nic.rules, 1);
	assert_int_equal(nic.table[7], 0);
	unplug();
}

static void refuse(uint32_t cmd, int error)
{
	bool has_rules =
		cmd == ETHTOOL_SRXFHINDIR || (cmd == ETHTOOL_SFLAGS && error == EOPNOTSUPP);

	plug_in(8, 8);
	nic.refused[0] = cmd;
	nic.error = error;
	apply(false);
	assert_int_equal(nic.rules, has_rules);
	assert_true(has_rules || (!nic.flags && strstr(said, strerror(error))));
	assert_true(has_default_table() || (has_rules && cmd == ETHTOOL_SFLAGS));
	expect_nothing_left(false);
	expect_nothing_left(true);
	expect_no_deviation();
	unplug();
}

static void each_refusal_is_undone_and_not_tried_again(void **state)
{
	static const uint32_t cmds[] = {ETHTOOL_SFLAGS, ETHTOOL_SRXCLSRLINS, ETHTOOL_SRXFHINDIR};
	static const int errors[] = {EOPNOTSUPP, EINVAL, EIO, ENOSPC, EBUSY, EPERM, ENOLINK};

	for (size_t c = 0; c < sizeof(cmds) / sizeof(*cmds); c++)
		for (size_t e = 0; e < sizeof(errors) / sizeof(*errors); e++)
			refuse(cmds[c], errors[e]);
}

static void new_firmware_or_another_store_is_tried_again(void **state)
{
	plug_in(8, 8);
	nic.refused[0] = ETHTOOL_SRXCLSRLINS;
	nic.error = EIO;
	apply(false);
	stores = 2;
	assert_int_not_equal(apply(false), 0);
	expect_nothing_left(false);
	nic.refused[0] = 0;
	expect_nothing_left(false);
	nic.firmware = "1.1";
	apply(false);
	assert_int_equal(nic.rules, 2);
	unplug();
}

static void a_refusal_at_boot_keeps_the_settings_valid(void **state)
{
	plug_in(8, 8);
	apply(false);
	nic.rules = nic.flags = 0;
	set_table(&(struct ethtool_rxfh_indir){0});
	nic.refused[0] = ETHTOOL_SRXCLSRLINS;
	nic.error = ENOMEM;
	assert_int_not_equal(apply(true), 0);
	expect_nothing_left(true);
	unplug();
}

static void a_refused_undo_fails_no_set_up(void **state)
{
	plug_in(8, 8);
	apply(false);
	nic.refused[0] = ETHTOOL_SRXCLSRLINS;
	nic.refused[1] = ETHTOOL_SRXCLSRLDEL;
	nic.error = EIO;
	stores = 2;
	apply(false);
	assert_true(has_default_table());
	expect_nothing_left(false);
	assert_int_equal(apply_undo(&(struct apply){.tell = note}, host.dir), -EIO);
	unplug();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_table_names_only_queues_that_rss_reaches),
		cmocka_unit_test(a_table_is_read_with_its_key),
		cmocka_unit_test(each_refusal_is_undone_and_not_tried_again),
		cmocka_unit_test(new_firmware_or_another_store_is_tried_again),
		cmocka_unit_test(a_refusal_at_boot_keeps_the_settings_valid),
		cmocka_unit_test(a_refused_undo_fails_no_set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
