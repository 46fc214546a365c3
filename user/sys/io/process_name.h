/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_IO_PROCESS_NAME_H
#define XBD_IO_PROCESS_NAME_H

#include <stddef.h>

/* For a message, such as "qemu-io (process 1234)". */
void process_describe(int pid, char *text, size_t size);

#endif
