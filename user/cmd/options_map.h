/* SPDX-License-Identifier: BSD-2-Clause */
/* The options of map and unmap. Part of options.h. */
#ifndef XBD_CMD_OPTIONS_MAP_H
#define XBD_CMD_OPTIONS_MAP_H

#include "cmd/options_common.h"

static const struct cmd_opt opts_map[] = {
	FLAG("read-only", "create a read-only device"),
	OPTION("sector-size", "512|4096", OPT_SIZE,
	       "logical sector size of a new device; default: that of the volume"),
	SETTING("driver", "auto|ublk|nbd", "export.map_driver",
		"kernel driver for a new device; default: ublk where it is safe, else nbd"),
	FLAG("shared", "let the volume follow its clients between hosts, as live migration needs"),
	FLAG("no-probe", "the host does not look at the device's partitions, RAID or LVM"),
	FLAG("guest", "as --shared and --no-probe, but with ublk"),
	FLAG("take-over", "with the export service: fence a host that has the volume"),
	FLAG("again", "only reconnect an existing device to a restarted export; do not create one"),
	FLAG("sync", "only sync the file systems on an existing device, as before each snapshot"),
	FLAG("wait", "wait until this host serves the volume; a standby gets it if its owner does "
		     "not use it"),
	{NULL},
};

static const struct cmd_opt opts_unmap[] = {
	FLAG("force", "unmap even if the device is in use or the volume is unresponsive; its users "
		      "get I/O errors, and unflushed data is lost"),
	{NULL},
};

#endif
