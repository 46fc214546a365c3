/* SPDX-License-Identifier: BSD-2-Clause */
/* This machine as a storage server: what the host, node and store commands share. */
#ifndef XBD_CMD_HOST_H
#define XBD_CMD_HOST_H

#include "cmd/cli.h"
#include "control/query/nodes.h"
#include "ops/host/host.h"
#include "ops/setup/setup.h"

/* Its steps go to cli_steps(). */
struct setup cli_setup(struct cli *c);
int host_show(struct cli *c, const struct host *h);

/* As "xbd host apply --cards" without XDP, if a plan was applied. 0, or an error with a->why. */
struct apply;
int host_restore_rules(struct cli *c, struct apply *a);
/* "xbd host check --short" against any of these nodes. What goes wrong is only noted. */
void host_check_briefly(struct cli *c, const struct xbd_conf *conf, const struct nodes *nodes);

/* Adds how this host differs from what "xbd host apply" has set up, if it ever ran. */
void host_find_problems(struct cli *c, const struct reports *daemons, struct findings *l);

#endif
