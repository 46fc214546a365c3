/* SPDX-License-Identifier: BSD-2-Clause */
/* service run, service enable */
#include "serve/service/service.h"

#include "cmd/cluster.h"
#include "ops/members/members.h"

int cmd_service_run(struct cli *c)
{
	return cli_check_exports(c) ?: service_run(&c->conf) ? CMD_FAILED : CMD_OK;
}

int cmd_service_enable(struct cli *c)
{
	AUTO(site) s = {0};
	int err = cli_open_site(c, &s) ?: cli_site_result(c, &s, members_enable_service(&s));

	if (err)
		return err;
	cli_print(c, "the hosts offer the volumes at %s/VOLUME.nbd and %s/VOLUME.vhost\n",
		  c->conf.run_dir, c->conf.run_dir);
	return cli_pack(c, "{s:b}", "enabled", true);
}
