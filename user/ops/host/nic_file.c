/* SPDX-License-Identifier: BSD-2-Clause */
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <linux/ethtool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "ops/host/nic_record.h"
#include "ops/host/tree.h"
#include "sys/io/file.h"
#include "sys/net/netlink/iface.h"

/* clang-format off */
#define TEXTS(X) X(identity.driver, "driver") X(identity.firmware, "firmware")                     \
	X(identity.kernel, "kernel") X(evidence, "evidence") X(boot, "boot") X(refusal, "refusal")
#define NUMBERS(X) X(identity.mtu, "mtu") X(best, "best") X(checked, "checked")                 \
	X(proven, "proven") X(trying, "trying") X(attaches, "attaches")                            \
	X(attaches_ns, "attaches_ns") X(index, "index") X(is_held, "held")                         \
	X(was_stripping, "rxvlan_was_on") X(must_strip, "rxvlan_stays_on")                         \
	X(identity.queues, "queues") X(identity.has_lro, "lro")
/* clang-format on */

static void format_path(char path[PATH_MAX], const char *dir, const struct link_info *l)
{
	snprintf(path, PATH_MAX, "%s/%s-%02x%02x%02x%02x%02x%02x.json", dir, l->name, l->mac[0],
		 l->mac[1], l->mac[2], l->mac[3], l->mac[4], l->mac[5]);
}

/* JSON takes only valid UTF-8, and drivers promise none. */
static void copy_ascii(char *to, size_t size, const char *from)
{
	snprintf(to, size, "%.*s", (int)size - 1, from);
	text_sanitize(to);
}

struct nic_identity nic_read_identity(const char *name, uint32_t mtu)
{
	struct ethtool_drvinfo info = {.cmd = ETHTOOL_GDRVINFO};
	struct ethtool_value flags = {.cmd = ETHTOOL_GFLAGS};
	struct nic_identity id = {.mtu = mtu};
	struct utsname system = {0};
	struct iface port;

	id.queues = iface_find(&port, name, NULL) ? 0 : port.queues;
	id.has_lro = !iface_ethtool(name, &flags) && flags.data & ETH_FLAG_LRO;
	(void)iface_ethtool(name, &info);
	(void)uname(&system);
	copy_ascii(id.driver, sizeof(id.driver), info.driver);
	copy_ascii(id.firmware, sizeof(id.firmware), info.fw_version);
	copy_ascii(id.kernel, sizeof(id.kernel), system.release);
	return id;
}

void nic_file_load(const char *dir, const struct link_info *link, struct nic_record *out)
{
	struct nic_identity now = nic_read_identity(link->name, link->mtu);
	char path[PATH_MAX], boot[sizeof(out->boot)];
	bool is_damaged;
	const json_t *v;
	json_t *o;

	format_path(path, dir, link);
	o = json_load_file(path, 0, NULL);
	is_damaged = !json_is_object(o) && !access(path, F_OK);
	*out = NIC_RECORD_NEW;
#define X(field, key)                                                                              \
	if (json_is_string(v = json_object_get(o, key)))                                           \
		copy_ascii(out->field, sizeof(out->field), json_string_value(v));
	TEXTS(X)
#undef X
#define X(field, key)                                                                              \
	if (json_is_integer(v = json_object_get(o, key)))                                          \
		out->field = (typeof(out->field))json_integer_value(v);
	NUMBERS(X)
#undef X
	json_decref(o);
	if (out->best > NET_LEVEL_UDP || out->trying > NET_LEVEL_UDP || out->proven > NET_LEVEL_UDP)
		*out = NIC_RECORD_NEW;
	tree_line(boot, sizeof(boot), "/proc/sys/kernel/random/boot_id");
	nic_record_update(out, &now, boot, link->index);
	out->is_held |= is_damaged; /* it may have recorded a pause */
}

int nic_file_save(const char *dir, const struct link_info *link, const struct nic_record *r)
{
	json_t *o = json_object();
	char path[PATH_MAX], *text;
	int err;

#define X(field, key) json_object_set_new(o, key, json_string(r->field));
	TEXTS(X)
#undef X
#define X(field, key) json_object_set_new(o, key, json_integer((json_int_t)r->field));
	NUMBERS(X)
#undef X
	text = json_dumps(o, JSON_INDENT(1));
	format_path(path, dir, link);
	err = text ? file_replace(path, text) : -ENOMEM;
	free(text);
	json_decref(o);
	return err;
}
