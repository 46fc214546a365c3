/* SPDX-License-Identifier: BSD-2-Clause */
/* The forms of a row in options.h, and the rows that commands share. */
#ifndef XBD_CMD_OPTIONS_COMMON_H
#define XBD_CMD_OPTIONS_COMMON_H

#include "cmd/table.h"

/* The text may be followed by other fields of struct cmd_opt. */
#define OPTION(name, arg, kind, ...)  {name, arg, kind, .text = __VA_ARGS__}
#define FLAG(name, ...)		      OPTION(name, NULL, OPT_FLAG, __VA_ARGS__)
#define SETTING(name, arg, key, text) OPTION(name, arg, OPT_CONF, text, .conf = key)

/* Options of several commands. */
#define OPT_LIMIT                                                                                  \
	SETTING("limit", "SIZE", "export.move_rate",                                               \
		"maximum copy rate in bytes per second, such as 100M; 0 = no cap; default: "       \
		"export.move_rate")
#define OPT_THIN                                                                                   \
	FLAG("thin", "thin provisioning: allow the volume to exceed the capacity of its stores; "  \
		     "space is allocated on write")
#define OPT_VOLUME_KEY                                                                             \
	SETTING("volume-key", "FILE", "export.volume_key",                                         \
		"key of the encrypted volume; default: any in /etc/xbd/volume-keys")
#define OPT_VOLUME_KEY_COMMAND                                                                     \
	SETTING("volume-key-command", "COMMAND", "export.volume_key_command",                      \
		"shell command that prints this key")
#define OPT_LEVEL                                                                                  \
	OPTION("level", "mac|aead", OPT_TEXT,                                                      \
	       "security level: mac authenticates packets; aead also encrypts and authenticates "  \
	       "their payloads; default for a first key: mac")
#define OPT_FILE_SIZE                                                                              \
	OPTION("size", "SIZE", OPT_SIZE,                                                           \
	       "create a file of this size; not for block devices or existing files")
#define OPT_QUICK                                                                                  \
	FLAG("quick", "with --size, do not write the whole file; the store is slower until it "    \
		      "has done so itself")
#define OPT_LISTEN                                                                                 \
	SETTING("listen", "ADDR[:PORT][,ADDR...]", "node.listen",                                  \
		"addresses and UDP port to listen on; default port: 7117")
#define OPTS_QUORUM                                                                                \
	OPTION("witness", "NODE", OPT_NAME, "as for xbd volume create"),                           \
		OPTION("mode", "majority|in-sync", OPT_TEXT, "as for xbd volume create"),          \
		OPTION("min-copies", "N", OPT_NUMBER, "as for xbd volume create", .min = 1,        \
		       .max = 5)

#define OPTS_TOKEN(default_uses)                                                                   \
	OPTION("uses", "N", OPT_NUMBER,                                                            \
	       "number of hosts that the token admits; default: " default_uses, .min = 1,          \
	       .max = 256),                                                                        \
		OPTION("expires", "SECONDS", OPT_SECONDS,                                          \
		       "lifetime of the token, at most a week; default: 3600", .min = 1,           \
		       .max = 604800)
#define OPTS_PLACE                                                                                 \
	OPTION("rack", "NAME", OPT_LABEL,                                                          \
	       "the host's rack, over which replicas and voters are spread"),                      \
		OPTION("zone", "NAME", OPT_LABEL, "the host's zone, such as a room or a building")
#define OPT_DISK_CLASS                                                                             \
	OPTION("class", "NAME", OPT_NAME,                                                          \
	       "class of the disk, such as nvme; default in a managed cluster: ssd or hdd")
#define OPT_ALSO                                                                                   \
	OPTION("also", "OLD=NEW,...", OPT_TEXT,                                                    \
	       "further addresses of this host's nodes that have changed")
#define OPTS_NEWCOMER                                                                              \
	OPTION("size", "SIZE", OPT_SIZE,                                                           \
	       "create each DISK that does not exist as a file of this size"),                     \
		OPT_QUICK, OPTS_PLACE, OPT_DISK_CLASS,                                             \
		FLAG("force", "overwrite existing data, except the stores of this cluster")

#define OPT_UNCLOSED FLAG("force", "also if the host that used the volume last has not closed it")

static const struct cmd_opt opts_unclosed[] = {OPT_UNCLOSED, {NULL}};

#endif
