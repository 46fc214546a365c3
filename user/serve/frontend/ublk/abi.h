/* SPDX-License-Identifier: BSD-2-Clause */
/* The parts of the ublk interface that are newer than Debian 12's kernel headers. */
#ifndef XBD_UBLK_ABI_H
#define XBD_UBLK_ABI_H

#include <linux/ioctl.h>
#include <linux/ublk_cmd.h>

/* Kernels without CONFIG_BLKDEV_UBLK_LEGACY_OPCODES accept only opcodes in this encoding. */
#define UBLK_OP_IO(nr)	_IOWR('u', nr, struct ublksrv_io_cmd)
#define UBLK_OP_SET(nr) _IOWR('u', nr, struct ublksrv_ctrl_cmd)
#define UBLK_OP_GET(nr) _IOR('u', nr, struct ublksrv_ctrl_cmd)

#define UBLK_NR_GET_FEATURES	 0x13
#define UBLK_NR_UPDATE_SIZE	 0x15
#define UBLK_FEATURE_UPDATE_SIZE (1ull << 10)

#define UBLK_SECTOR_SHIFT 9

/* The geometry of every device. It outlives an upgrade of the export, so these must not change. */
#define UBLK_QUEUES_MAX	   4u
#define UBLK_DEPTH	   128u
#define UBLK_REQUEST_BYTES (128u << 10)

#endif
