/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/members/prerequisites.h"

#include <grp.h>
#include <pwd.h>

#include "base/version.h"
#include "sys/io/loop.h"
#include "ops/host/tree.h"

#define SYSCTL	   "/proc/sys/kernel/io_uring_"
#define GROUPS_MAX 256
#define ETCD_MS	   20000u

static bool is_daemons_group(int64_t group)
{
	const struct passwd *user = getpwnam("xbd");
	gid_t all[GROUPS_MAX];
	int n = GROUPS_MAX;

	if (!user || getgrouplist(user->pw_name, user->pw_gid, all, &n) < 0)
		return false;
	while (n--)
		if (all[n] == group)
			return true;
	return false;
}

/* With the value 1, the sysctl exempts root, so the attempt alone would prove nothing. */
int prerequisites_check_uring(struct site *s)
{
	int64_t disabled = tree_number(0, SYSCTL "disabled");
	struct loop loop;
	int err;

	if (disabled > 1 || (disabled && !is_daemons_group(tree_number(-1, SYSCTL "group"))))
		return site_fail(
			s, -XBD_ECONFIG,
			"the daemons need io_uring, but the sysctl kernel.io_uring_disabled "
			"is %d: set it to 0, or to 1 with the ID of the group xbd in "
			"kernel.io_uring_group",
			(int)disabled);
	err = loop_init(&loop, 2, 1);
	if (err)
		return site_fail(
			s, -XBD_ECONFIG,
			"the daemons need io_uring, which fails here (%s): use Linux 6.1 or "
			"later, and allow io_uring in the seccomp filter of a container",
			strerror(-err));
	loop_free(&loop);
	return 0;
}

const char *prerequisites_find_etcd(char version[VERSION_TEXT_MAX])
{
	struct program p = {.words = (const char *[]){"etcd", "--version", NULL},
			    .out = PROGRAM_CAPTURE,
			    .errors = PROGRAM_NULL};

	if (program_run(&p, ETCD_MS) || p.status ||
	    sscanf(p.output.text ?: "", "etcd Version: %31[0-9A-Za-z.+-]", version) != 1)
		version[0] = 0;
	program_free(&p);
	return version;
}

int prerequisites_check_etcd(struct site *s, const char *cluster)
{
	char own[VERSION_TEXT_MAX];

	return version_check_etcd(prerequisites_find_etcd(own), cluster, s->cl.why,
				  sizeof(s->cl.why));
}

void prerequisites_describe(struct site *s, json_t *reply)
{
	struct etcd_members all;

	SET_FIELDS(reply, "{s:s, s:s}", "xbd", XBD_VERSION_TEXT, "etcd",
		   site_list_etcd(s, &all) ? "" : version_of_cluster(&all));
}
