/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/io/process_name.h"

#include <stdio.h>
#include <string.h>

void process_describe(int pid, char *text, size_t size)
{
	char path[64], name[32] = "";
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/comm", pid);
	f = fopen(path, "re");
	if (f && fgets(name, sizeof(name), f))
		name[strcspn(name, "\n")] = '\0';
	if (f)
		(void)fclose(f);
	snprintf(text, size, "%s (process %d)", name[0] ? name : "an exited process", pid);
}
