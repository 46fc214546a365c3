/* SPDX-License-Identifier: BSD-2-Clause */
/* service run */
#include "serve/service/service.h"

#include "cmd/cluster.h"

int cmd_service_run(struct cli *c)
{
	return service_run(&c->conf) ? CMD_FAILED : CMD_OK;
}
