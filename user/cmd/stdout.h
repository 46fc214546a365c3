/* SPDX-License-Identifier: BSD-2-Clause */
/* Standard output of a program, which must fail unless all that it printed was written. */
#ifndef XBD_CMD_STDOUT_H
#define XBD_CMD_STDOUT_H

#include <stdbool.h>

/* First in main(). Afterwards, fileno(stdout) is not valid: use STDOUT_FILENO. */
void stdout_begin(void);
/* Flushes stdout. Returns 0, or the first error since stdout_begin as -errno. */
int stdout_end(void);
/* Do standard output and `fd` write to the same file or pipe? */
bool stdout_is_shared_with(int fd);

#endif
