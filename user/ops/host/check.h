/* SPDX-License-Identifier: BSD-2-Clause */
/* `xbd host check`: qualifies the ports that lead to a node, and stores the verdicts. */
#ifndef XBD_HOST_CHECK_H
#define XBD_HOST_CHECK_H

#include "ops/host/nics.h"
#include "sys/net/af_xdp/ports.h"
#include "sys/net/trial/trial.h"

struct port_check {
	struct iface port;
	struct nic_record record; /* afterwards */
	int64_t attach_down_ms;	  /* -1 = the program was attached before */
	/* By enum net_level: zero-copy and copy. */
	struct trial_result level[2];
};

struct host_check {
	struct trial trial; /* the caller sets its first part */
	bool is_short;	    /* only ports that have the program, and few queues of each */
	unsigned n;
	struct port_check port[PORTS_MAX];
};

/* 0 also if a port has failed. Otherwise negative errno with n->why, and nothing has changed. */
int host_check_run(struct nics *n, struct host_check *c);

#endif
