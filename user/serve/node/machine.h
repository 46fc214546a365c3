/* SPDX-License-Identifier: BSD-2-Clause */
/* The machine that the daemon runs on. */
#ifndef XBD_NODE_MACHINE_H
#define XBD_NODE_MACHINE_H

#include <stdint.h>

#define MACHINE_ID_FILE "/etc/machine-id"

/*
 * Which machine this is: nodes on one machine die together, so copies are kept on several. A number
 * made from the machine's id, which is itself not for others to know: machine-id(5). 0 =
 * there is none.
 */
uint64_t machine_number(const char *file);

/*
 * From now on this process runs on that processor only. The kernel takes the memory that it uses
 * first from the same NUMA node, so this comes before any is used. 0 or negative errno.
 */
int machine_take_cpu(const char *number);

#endif
