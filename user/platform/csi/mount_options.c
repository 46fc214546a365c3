/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/mount_options.h"

#include <stdio.h>
#include <string.h>
#include <sys/mount.h>

#include "platform/csi/parameters.h"

#define ATIME_MODES (MS_NOATIME | MS_RELATIME | MS_STRICTATIME)

/* All other options go to the file system. A name that ends in '*' is a prefix. */
static const struct {
	const char *name;
	unsigned long set, clear;
} generic_options[] = {
	{"ro", MS_RDONLY},
	{"rw", 0, MS_RDONLY},
	{"nosuid", MS_NOSUID},
	{"suid", 0, MS_NOSUID},
	{"nodev", MS_NODEV},
	{"dev", 0, MS_NODEV},
	{"noexec", MS_NOEXEC},
	{"exec", 0, MS_NOEXEC},
	{"sync", MS_SYNCHRONOUS},
	{"async", 0, MS_SYNCHRONOUS},
	{"dirsync", MS_DIRSYNC},
	{"noatime", MS_NOATIME, ATIME_MODES},
	{"atime", 0, MS_NOATIME},
	{"relatime", MS_RELATIME, ATIME_MODES},
	{"norelatime", 0, MS_RELATIME},
	{"strictatime", MS_STRICTATIME, ATIME_MODES},
	{"nostrictatime", 0, MS_STRICTATIME},
	{"nodiratime", MS_NODIRATIME},
	{"diratime", 0, MS_NODIRATIME},
	{"lazytime", MS_LAZYTIME},
	{"nolazytime", 0, MS_LAZYTIME},
	{"nosymfollow", MS_NOSYMFOLLOW},
	{"symfollow", 0, MS_NOSYMFOLLOW},
	{"iversion", MS_I_VERSION},
	{"noiversion", 0, MS_I_VERSION},
	{"silent", MS_SILENT},
	{"loud", 0, MS_SILENT},
	{"user", MS_NOSUID | MS_NODEV | MS_NOEXEC},
	{"users", MS_NOSUID | MS_NODEV | MS_NOEXEC},
	{"owner", MS_NOSUID | MS_NODEV},
	{"group", MS_NOSUID | MS_NODEV},
	/* These mean nothing to the kernel. */
	{""},
	{"defaults"},
	{"auto"},
	{"noauto"},
	{"nouser"},
	{"nofail"},
	{"_netdev"},
	{"comment=*"},
	{"x-*"},
	{"X-*"},
};

static bool take_generic_option(const char *option, size_t len, unsigned long *flags)
{
	for (size_t i = 0; i < COUNT(generic_options); i++) {
		const char *name = generic_options[i].name;
		size_t n = strcspn(name, "*");

		if ((name[n] ? len >= n : len == n) && !strncmp(option, name, n)) {
			*flags = (*flags & ~generic_options[i].clear) | generic_options[i].set;
			return true;
		}
	}
	return false;
}

/* An SELinux context has commas between quotes. */
static size_t measure_option(const char *list)
{
	bool is_quoted = false;
	size_t len = 0;

	for (; list[len] && (is_quoted || list[len] != ','); len++)
		is_quoted ^= list[len] == '"';
	return len;
}

static bool add_options(const char *list, struct mount_options *o)
{
	while (*list) {
		size_t len = measure_option(list), at = strlen(o->data);

		if (!take_generic_option(list, len, &o->flags) &&
		    (size_t)snprintf(o->data + at, sizeof(o->data) - at, "%s%.*s", at ? "," : "",
				     (int)len, list) >= sizeof(o->data) - at)
			return false;
		list += len + !!list[len];
	}
	return true;
}

bool mount_options_parse(const Csi__Capability *capability, struct mount_options *o)
{
	const Csi__Mount *mount = capability->mount;
	bool fits;

	*o = (struct mount_options){0};
	/* A later "nodiscard" prevails. A clone has the UUID of its parent. */
	fits = add_options(strcmp(capability_fs(capability), "xfs") ? "discard" : "discard,nouuid",
			   o);
	for (size_t i = 0; fits && mount && i < mount->n_mount_flags; i++)
		fits = add_options(mount->mount_flags[i], o);
	if (capability->access_mode->value == SINGLE_NODE_READER_ONLY)
		o->flags |= MS_RDONLY;
	return fits;
}

bool mount_wants_read_only(const Csi__Capability *capability)
{
	struct mount_options o;

	(void)mount_options_parse(capability, &o);
	return o.flags & MS_RDONLY;
}
