/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/host_name.h"

#include <string.h>
#include <unistd.h>

#include "sys/config/config.h"

const char *host_name_find(const struct xbd_conf *conf, char system[HOST_NAME_BYTES])
{
	memset(system, 0, HOST_NAME_BYTES);
	(void)gethostname(system, HOST_NAME_BYTES - 1);
	system[strcspn(system, ".")] = 0;
	return conf->export.host[0] ? conf->export.host : system;
}
