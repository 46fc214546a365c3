/* SPDX-License-Identifier: BSD-2-Clause */
#include "net/attach/prog_name.h"

#include <bpf/bpf.h>
#include <string.h>
#include <unistd.h>

int read_prog_name(uint32_t id, char *name)
{
	struct bpf_prog_info info = {0};
	uint32_t len = sizeof(info);
	int fd = bpf_prog_get_fd_by_id(id), err;

	if (fd < 0)
		return fd;
	err = bpf_obj_get_info_by_fd(fd, &info, &len);
	close(fd);
	memcpy(name, info.name, BPF_OBJ_NAME_LEN);
	return err;
}

bool prog_is_ours(const char *name)
{
	static const char *const ours[] = {PROG_NODE,	  "xbd_fold_xdp", "xbd_fold_tc",
					   "xbd_fan_out", "xbd_relay",	  "xbd_relay_hop"};

	for (unsigned i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (!strcmp(name, ours[i]))
			return true;
	return false;
}
