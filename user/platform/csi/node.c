/* SPDX-License-Identifier: BSD-2-Clause */
/* The node's methods. Their state is the host's mounts and devices. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "platform/csi/attachment.h"
#include "platform/csi/filesystem.h"
#include "platform/csi/methods.h"
#include "platform/csi/mount_options.h"
#include "platform/csi/mounts.h"
#include "platform/csi/parameters.h"
#include "platform/csi/volumes.h"

static int lock_volume(struct call *c, const char *id, const char *path, const char *field)
{
	if (*path && *path != '/')
		return FAIL(c, GRPC_INVALID_ARGUMENT, "%s must be absolute", field);
	return REQUIRE(c, *id, "volume_id") ?: REQUIRE(c, *path, field) ?: call_lock(c, "node", id);
}

static bool is_mount_of(const struct mount *m, const struct block_device *d)
{
	return d->number && m->device == d->number;
}

static bool is_served_here(const char *id, const json_t *info)
{
	if (volume_is_fenced_here(info))
		return false;
	if (attachment_find(id).is_shared) /* the other node may own the volume for now */
		return !volume_has_warning(info, "DEVICE_WAITING");
	return !strcmp(get_text(info, "state"), "exported here");
}

/* It takes the volume to this node, which would fence the source of a migration. */
static int grow_device(struct call *c, const char *id, const json_t *info, struct block_device *d)
{
	if (d->size < get_number(info, "size") && volume_count_attached(info) > 1)
		return FAIL(c, GRPC_UNAVAILABLE,
			    "volume %s grows once it is attached to one node only", id);
	return attachment_grow(c, id, get_number(info, "size"), d);
}

static int stage_file_system(struct call *c, const Csi__Stage *r, const struct block_device *d)
{
	const char *fs = capability_fs(r->volume_capability), *path = r->staging_target_path;
	bool is_read_only = mount_wants_read_only(r->volume_capability);
	struct mount m;
	int code = mount_find(c, path, &m);

	if (!code && m.exists && !is_mount_of(&m, d)) {
		/* Left from before this node lost the volume. Its users keep getting errors. */
		code = mount_remove(c, path);
		m.exists = false;
	}
	if (!code && m.exists && (strcmp(m.fs, fs) || m.is_read_only != is_read_only))
		return FAIL(c, GRPC_ALREADY_EXISTS, "volume %s is staged as %s, %s", r->volume_id,
			    m.fs, m.is_read_only ? "read-only" : "writable");
	if (!code && !m.exists)
		code = attachment_set_read_only(c, d, false)
			       ?: filesystem_prepare(c, r->volume_id, d, fs, !is_read_only)
			       ?: mount_file_system(c, d->path, path, r->volume_capability);
	/* A clone can be larger than the file system that it has inherited. */
	return code || is_read_only ? code : filesystem_grow(c, d->path, path, fs);
}

static int unstage(struct call *c, const char *id, const char *path)
{
	struct block_device d = attachment_find(id);
	struct mount user = {0};
	int code = d.number ? mount_find_user(c, d.number, path, &user) : GRPC_OK;

	if (user.exists)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "volume %s is still published: delete the pods that use it here", id);
	/* A pod with a hostPath above the staging directory may have a copy of the mount. */
	code = code ?: mount_remove(c, path) ?: mount_remove_copies(c, path);
	code = code ?: attachment_close(c, id);
	if (!code) {
		key_remove(c, id);
		filesystem_forget(c, id);
	}
	return code;
}

static int stage(struct call *c, const Csi__Stage *r, const json_t *info)
{
	const char *id = r->volume_id;
	struct block_device d = {0};
	int code = volume_is_fenced_here(info) ? unstage(c, id, r->staging_target_path) : GRPC_OK;

	/* The export of a device needs its key again if it restarts, so that is not replaced. */
	if (!code && get_flag(info, "encrypted") &&
	    !(attachment_find(id).number && is_served_here(id, info)))
		code = key_store(c, r->secrets, r->n_secrets, id);
	if (r->volume_capability->block)
		filesystem_forget(c, id);
	code = code
		       ?: attachment_open(c, id, capability_is_shared(r->volume_capability),
					  r->volume_capability->block, &d);
	code = code ?: grow_device(c, id, info, &d);
	return code || r->volume_capability->block ? code : stage_file_system(c, r, &d);
}

/*
 * The kubelet does not unstage a volume after these errors, and a device that is left would
 * prevent its deletion. FAILED_PRECONDITION also means that an earlier staging is useless now.
 */
static bool needs_rollback(int code, bool was_mounted)
{
	return code == GRPC_FAILED_PRECONDITION ||
	       (!was_mounted && (code == GRPC_INTERNAL || code == GRPC_INVALID_ARGUMENT));
}

int node_stage(struct call *c)
{
	const Csi__Stage *r = c->request;
	const char *id = r->volume_id, *path = r->staging_target_path;
	struct call cleanup = {.settings = c->settings};
	struct mount staged = {0};
	json_t *info = NULL;
	int code = capability_check(c, r->volume_capability)
			   ?: lock_volume(c, id, path, "staging_target_path")
			   ?: host_check_attached(c, id)
			   ?: attachment_get_volume(c, id, &info)
			   ?: mount_find(c, path, &staged);

	if (code)
		return code;
	if (staged.device && r->volume_capability->block)
		return FAIL(c, GRPC_ALREADY_EXISTS, "volume %s is staged as %s", id, staged.fs);
	code = stage(c, r, info);
	if (needs_rollback(code, staged.device) && unstage(&cleanup, id, path))
		fprintf(stderr, "xbd-csi: volume %s stays open: %s\n", id, cleanup.why);
	return code;
}

int node_unstage(struct call *c)
{
	const Csi__VolumePath *r = c->request;
	int code = lock_volume(c, r->volume_id, r->path, "staging_target_path");

	if (!code && !name_is_valid(r->volume_id))
		return FAIL(c, GRPC_NOT_FOUND, "no volume \"%s\"", r->volume_id);
	return code ?: unstage(c, r->volume_id, r->path);
}

static int publish_block(struct call *c, const Csi__Publish *r, const struct block_device *d,
			 bool is_read_only)
{
	if (mknod(r->target_path, S_IFREG | 0600, 0) && errno != EEXIST)
		return call_fail_errno(c, "create", r->target_path);
	/* A read-only mount does not prevent writes to a device file. */
	return attachment_set_read_only(c, d, is_read_only)
		       ?: mount_bind(c, d->path, r->target_path, is_read_only);
}

static int publish_directory(struct call *c, const Csi__Publish *r, const struct block_device *d,
			     bool is_read_only)
{
	struct mount staged;
	int code = mount_find(c, r->staging_target_path, &staged);

	if (code)
		return code;
	if (!is_mount_of(&staged, d))
		return FAIL(c, GRPC_FAILED_PRECONDITION, "volume %s is not staged at %s",
			    r->volume_id, r->staging_target_path);
	if (mkdir(r->target_path, 0750) && errno != EEXIST)
		return call_fail_errno(c, "create", r->target_path);
	return mount_bind(c, r->staging_target_path, r->target_path, is_read_only);
}

static int check_other_users(struct call *c, const Csi__Publish *r, const struct block_device *d,
			     bool is_read_only)
{
	struct mount other;
	int code = mount_find_user(c, d->number, r->staging_target_path, &other);

	if (code || !other.exists)
		return code;
	if (r->volume_capability->access_mode->value == SINGLE_NODE_SINGLE_WRITER)
		return FAIL(c, GRPC_FAILED_PRECONDITION, "another pod uses volume %s",
			    r->volume_id);
	if (r->volume_capability->block && other.is_read_only != is_read_only)
		return FAIL(c, GRPC_FAILED_PRECONDITION,
			    "raw volume %s cannot be read-only and writable at once", r->volume_id);
	return GRPC_OK;
}

int node_publish(struct call *c)
{
	const Csi__Publish *r = c->request;
	struct block_device d;
	struct mount m = {0};
	bool is_read_only, is_block;
	int code = capability_check(c, r->volume_capability)
			   ?: lock_volume(c, r->volume_id, r->target_path, "target_path");

	if (!code && *r->staging_target_path != '/')
		return FAIL(c, GRPC_FAILED_PRECONDITION, "staging_target_path is required");
	code = code ?: host_check_attached(c, r->volume_id) ?: mount_find(c, r->target_path, &m);
	if (code)
		return code;
	d = attachment_find(r->volume_id);
	if (!d.number)
		return FAIL(c, GRPC_FAILED_PRECONDITION, "volume %s is not staged", r->volume_id);
	is_block = r->volume_capability->block;
	is_read_only = r->readonly || mount_wants_read_only(r->volume_capability);
	if (!m.exists)
		return check_other_users(c, r, &d, is_read_only)
			       ?: (is_block ? publish_block : publish_directory)(c, r, &d,
										 is_read_only);
	if (is_mount_of(&m, &d) && m.is_block == is_block && m.is_read_only == is_read_only)
		return GRPC_OK;
	return FAIL(c, GRPC_ALREADY_EXISTS, "%s has another volume or access mode", r->target_path);
}

int node_unpublish(struct call *c)
{
	const Csi__VolumePath *r = c->request;
	int code = lock_volume(c, r->volume_id, r->path, "target_path") ?: mount_remove(c, r->path);

	if (!code && remove(r->path) && errno != ENOENT)
		return call_fail_errno(c, "remove", r->path);
	return code;
}

/* Succeeds with a mount that is not of *d if the volume's device was removed under it. */
static int find_mounted(struct call *c, const char *id, const char *path, struct block_device *d,
			struct mount *m)
{
	int code = REQUIRE(c, *id, "volume_id")
			   ?: REQUIRE(c, *path, "volume_path")
			   ?: mount_find(c, path, m);

	*d = attachment_find(id);
	if (!code && (!m->exists || !name_is_valid(id)))
		return FAIL(c, GRPC_NOT_FOUND, "volume %s is not mounted at %s", id, path);
	return code;
}

static Csi__Usage make_usage(enum usage_unit unit, uint64_t total, uint64_t unused,
			     uint64_t available)
{
	Csi__Usage usage = CSI__USAGE__INIT;

	usage.unit = unit;
	usage.total = (int64_t)total;
	usage.used = (int64_t)(total - unused);
	usage.available = (int64_t)available;
	return usage;
}

int node_get_stats(struct call *c)
{
	const Csi__VolumePath *r = c->request;
	Csi__Usage usage[2], *list[] = {&usage[0], &usage[1]};
	Csi__Stats reply = CSI__STATS__INIT;
	Csi__Condition condition;
	struct block_device d;
	struct mount m = {0};
	struct statvfs fs;
	json_t *info = NULL;
	/* The lock keeps calls from piling up behind a volume that hangs. */
	int code = find_mounted(c, r->volume_id, r->path, &d, &m)
			   ?: call_lock(c, "stats", r->path)
			   ?: attachment_get_volume(c, r->volume_id, &info);

	if (code)
		return code;
	condition = volume_condition(info);
	reply.volume_condition = &condition;
	reply.usage = list;
	usage[0] = make_usage(USAGE_BYTES, (uint64_t)d.size, (uint64_t)d.size, 0);
	reply.n_usage = 1;
	if (!is_mount_of(&m, &d) || !is_served_here(r->volume_id, info)) {
		condition.abnormal = true;
		condition.message = "this node does not serve the volume: see xbd status there";
	} else if (!m.is_block && (statvfs(r->path, &fs) || access(r->path, F_OK))) {
		condition.abnormal = true;
		condition.message = "the file system has failed: see dmesg on the node";
	} else if (!m.is_block) {
		usage[0] = make_usage(USAGE_BYTES, fs.f_blocks * fs.f_frsize,
				      fs.f_bfree * fs.f_frsize, fs.f_bavail * fs.f_frsize);
		usage[1] = make_usage(USAGE_INODES, fs.f_files, fs.f_ffree, fs.f_favail);
		reply.n_usage = 2;
	}
	return call_reply(c, &reply.base);
}

int node_expand(struct call *c)
{
	const Csi__NodeExpand *r = c->request;
	Csi__Number reply = CSI__NUMBER__INIT;
	struct block_device d;
	struct mount m = {0};
	json_t *info = NULL;
	int code = find_mounted(c, r->volume_id, r->volume_path, &d, &m)
			   ?: call_lock(c, "node", r->volume_id)
			   ?: volume_get(c, r->volume_id, &info);

	if (code)
		return code;
	if (!is_mount_of(&m, &d))
		return FAIL(c, GRPC_NOT_FOUND, "volume %s is not mounted at %s", r->volume_id,
			    r->volume_path);
	reply.value = get_number(info, "size");
	if (!range_contains(r->capacity_range, reply.value))
		return FAIL(c, GRPC_OUT_OF_RANGE, "volume %s has %lld bytes", r->volume_id,
			    (long long)reply.value);
	code = host_check_attached(c, r->volume_id) ?: grow_device(c, r->volume_id, info, &d);
	/* The pod's mount can be read-only. */
	if (!code && !m.is_block)
		code = filesystem_grow(c, d.path,
				       *r->staging_target_path == '/' ? r->staging_target_path
								      : r->volume_path,
				       m.fs);
	return code ?: call_reply(c, &reply.base);
}
