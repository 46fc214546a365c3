/* SPDX-License-Identifier: BSD-2-Clause */
#include "observe/metrics/tables.h"

#include "engine/block/counters.h"
#include "engine/coordinator/coordinator.h"
#include "sys/io/disk.h"
#include "sys/io/loop.h"
#include "serve/frontend/nbd/counters.h"
#include "sys/net/net.h"
#include "engine/replica/replica.h"
#include "engine/store/scrub.h"

#define X(name, text) {#name, text},
static const struct counter_row net_rows[] = {NET_COUNTERS(X){NULL}};
static const struct counter_row store_rows[] = {STORE_COUNTERS(X){NULL}};
static const struct counter_row scrub_rows[] = {SCRUB_COUNTERS(X){NULL}};
static const struct counter_row disk_rows[] = {IO_DISK_COUNTERS(X){NULL}};
static const struct counter_row replica_rows[] = {REPLICA_COUNTERS(X){NULL}};
static const struct counter_row co_rows[] = {CO_COUNTERS(X){NULL}};
static const struct counter_row loop_rows[] = {LOOP_COUNTERS(X){NULL}};
static const struct counter_row nbd_rows[] = {NBD_COUNTERS(X){NULL}};
static const struct counter_row blk_rows[] = {BLK_COUNTERS(X){NULL}};
const struct counter_row counter_fan_out[] = {XBD_FANOUT_RESULTS(X){NULL}};
#undef X
#define X(name, what, text) {#name, text},
const struct counter_row counter_verdicts[] = {XBD_VERDICTS(X){NULL}};
const struct counter_row counter_fold[] = {XBD_ACKAGG_RESULTS(X){NULL}};
#undef X

const struct counter_section counter_sections[] = {
	{"co", "coordinator", "coordinator", co_rows},
	{"nbd", "nbd", "NBD", nbd_rows},
	{"nvme", "nvme", "NVMe/TCP", blk_rows},
	{"vhost", "vhost", "vhost-user", blk_rows},
	{"ublk", "ublk", "ublk", blk_rows},
	{"replica", "replica", "replica", replica_rows},
	{"store", "store", "store", store_rows},
	{"scrub", "scrub", "scrub", scrub_rows},
	{"disk", "disk", "disk", disk_rows},
	{"net", "net", "network", net_rows},
	{"loop", "loop", "event loop", loop_rows},
	{NULL},
};
