/* SPDX-License-Identifier: BSD-2-Clause */
#include "serve/node/machine.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/siphash.h"

#define ID_DIGITS 32

uint64_t machine_number(const char *file)
{
	static const struct xbd_key key; /* only a name is made here: it needs no secret */
	char id[7 * sizeof(__u64)] = "";
	int fd = open(file, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd >= 0 ? read(fd, id, ID_DIGITS) : -1;
	__u64 words[7];

	if (fd >= 0)
		close(fd);
	if (n != ID_DIGITS || memchr(id, '\n', ID_DIGITS))
		return 0;
	memcpy(id + ID_DIGITS, "xbd machine", sizeof("xbd machine"));
	memcpy(words, id, sizeof(words));
	return xbd_siphash56(&key, words);
}

int machine_take_cpu(const char *number)
{
	unsigned long cpu = strtoul(number, NULL, 10);
	size_t size = CPU_ALLOC_SIZE(cpu + 1);
	cpu_set_t *set = CPU_ALLOC(cpu + 1);
	int err;

	if (!set)
		return -ENOMEM;
	CPU_ZERO_S(size, set);
	CPU_SET_S(cpu, size, set);
	err = sched_setaffinity(0, size, set) ? -errno : 0;
	CPU_FREE(set);
	return err;
}
