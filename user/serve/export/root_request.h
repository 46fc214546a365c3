/* SPDX-License-Identifier: BSD-2-Clause */
/* A worker of the service is unprivileged. For what needs root, it triggers a unit by a file. */
#ifndef XBD_EXPORT_ROOT_REQUEST_H
#define XBD_EXPORT_ROOT_REQUEST_H

#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "sys/io/foreign.h"

/* Root makes the volume's key readable, and resumes or removes its device. False: nobody will. */
static inline bool root_request_send(const char *volume)
{
	const char *dir = getenv("XBD_ROOT_REQUESTS");
	char path[PATH_MAX];
	int fd;

	if (!dir)
		return false;
	snprintf(path, sizeof(path), "%s/%s", dir, volume);
	fd = foreign_open(AT_FDCWD, path, O_WRONLY | O_CREAT, 0600);
	return fd >= 0 && !close(fd);
}

#endif
