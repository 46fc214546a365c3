/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/setup/format.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "engine/store/recovery/format.h"
#include "ops/host/content.h"
#include "ops/host/divide.h"
#include "ops/host/marker.h"
#include "ops/host/prewrite.h"
#include "ops/host/signatures.h"
#include "ops/setup/offline.h"
#include "sys/config/memory.h"
#include "sys/io/file.h"

#define PREWRITE_NOTE_BYTES (1ull << 30)

struct init {
	struct cluster *cl;
	const struct store_request *r;
	const char *path;
	bool created;	       /* the file: removed again if formatting fails */
	bool resumes;	       /* it was created by a format that was killed */
	uint64_t size, memory; /* of the disk; what a daemon needs for the store; bytes */
	struct store_format_args args;
};

static int make_file(struct init *in, uint64_t size)
{
	int fd = open(in->path, O_RDWR | O_CLOEXEC | (in->resumes ? 0 : O_CREAT | O_EXCL), 0600),
	    err;

	if (fd < 0)
		return FILE_FAIL(in->cl->why, -errno, "create", in->path);
	in->created = !in->resumes;
	/* space that is there now cannot be missing later; some file systems cannot promise it */
	err = fallocate(fd, 0, 0, (off_t)size) ? errno : 0;
	if (err == EOPNOTSUPP)
		err = ftruncate(fd, (off_t)size) ? errno : 0;
	if (!err && fsync(fd))
		err = errno;
	close(fd);
	if (err)
		return cluster_fail(in->cl, file_error(-err), "cannot create %s with size %s: %s",
				    in->path, SIZE_TEXT(size), strerror(err));
	return 0;
}

/* Refuse to overwrite data. The disk is opened for this process alone: nothing changes it now. */
static int check_content(struct init *in)
{
	int fd = open(in->path, O_RDONLY | O_CLOEXEC), err;
	char what[80];

	if (fd < 0)
		return FILE_FAIL(in->cl->why, -errno, "open", in->path);
	err = content_find(fd, what, sizeof(what));
	close(fd);
	if (err < 0)
		return FILE_FAIL(in->cl->why, err, "read", in->path);
	if (err)
		return cluster_fail(in->cl, -ERR_UNSAFE, "%s already contains %s%s", in->path, what,
				    content_advise(err));
	return 0;
}

static int check_existing(struct init *in, const struct stat *st)
{
	if (!S_ISBLK(st->st_mode) && !S_ISREG(st->st_mode))
		return cluster_fail(in->cl, -EINVAL, "%s is neither a block device nor a file",
				    in->path);
	if (in->r->file_size)
		return cluster_fail(in->cl, -EINVAL, "%s exists: --size applies only to new files",
				    in->path);
	return 0;
}

/* A file there would take memory, and be gone after a reboot. */
static bool is_device_path(const char *path)
{
	char dir[PATH_MAX], real[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s", path);
	if (realpath(dirname(dir), real))
		snprintf(dir, sizeof(dir), "%.*s/", PATH_MAX - 2, real);
	else
		snprintf(dir, sizeof(dir), "%s", path);
	return !strncmp(dir, "/dev/", 5) && strncmp(dir, "/dev/shm/", 9);
}

/* Passes a missing file if it has a size, and an existing one if it has none or is unfinished. */
static int check_path(struct init *in)
{
	uint64_t size = in->r->file_size;
	struct stat st;

	in->resumes = content_is_unfinished(in->path, size);
	if (!in->resumes && !stat(in->path, &st))
		return check_existing(in, &st);
	if (!in->resumes && errno != ENOENT)
		return FILE_FAIL(in->cl->why, -errno, "open", in->path);
	if (is_device_path(in->path))
		return cluster_fail(in->cl, -ENOENT,
				    "no such device: %s; \"lsblk\" lists the disks", in->path);
	if (!size)
		return cluster_fail(in->cl, -ENOENT,
				    "%s does not exist; use --size to create a file", in->path);
	if (size % XBD_BLOCK_SIZE || size > INT64_MAX)
		return cluster_fail(in->cl, -ERR_USAGE, "--size: must be a multiple of 4 KiB");
	return 0;
}

/* The name may lead to another disk by now than the one that is locked. */
static bool is_locked_disk(int fd, const struct offline *o)
{
	struct io_disk_info disk;
	struct stat st;

	io_disk_info(o->disk, &disk);
	if (fstat(fd, &st) || S_ISBLK(st.st_mode) != disk.block_device)
		return false;
	return disk.block_device ? st.st_rdev == disk.id.device
				 : st.st_dev == disk.id.device && st.st_ino == disk.id.instance;
}

/* Before the store is written, so that no crash leaves it on a disk that another driver claims. */
static int wipe_disk(struct init *in, const struct offline *o)
{
	int fd, err = -ESTALE;
	char what[80];

	XBD_ASSERT(in->r->force);
	fd = open(in->path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return FILE_FAIL(in->cl->why, -errno, "open", in->path);
	if (is_locked_disk(fd, o))
		err = content_find(fd, what, sizeof(what)) ? signatures_wipe(fd) : 0;
	close(fd);
	if (err == -EBUSY)
		return cluster_fail(in->cl, -XBD_EINUSE,
				    "%s: in use: a program has it or one of its partitions open",
				    in->path);
	return err ? FILE_FAIL(in->cl->why, err, "erase the signatures of", in->path) : 0;
}

static int mark_disk(struct init *in, const struct offline *o)
{
	const int fd = open(in->path, O_WRONLY | O_CLOEXEC);
	int err;

	if (fd < 0)
		return FILE_FAIL(in->cl->why, -errno, "open", in->path);
	err = is_locked_disk(fd, o) ? marker_write(fd) : -ESTALE;
	close(fd);
	return err ? FILE_FAIL(in->cl->why, err, "write", in->path) : 0;
}

static int format_disk(struct init *in, struct offline *o)
{
	struct store_info info;
	const char *why;
	int err;

	in->size = io_disk_get(o->disk)->size;
	if (in->r->force && store_fits(in->size, &in->args) && (err = wipe_disk(in, o)))
		return err;
	err = offline_format(o, &in->args);
	why = o->store ? store_error_text(o->store) : "";
	if (err == -XBD_ETOOSMALL)
		return cluster_fail(
			in->cl, err,
			"%s: %s is too small for a store with its journal and tables; use "
			"at least 256M",
			in->path, SIZE_TEXT(in->size));
	if (err)
		return cluster_fail(in->cl, file_error(err), "cannot format %s: %s", in->path,
				    *why ? why : xbd_strerror(err));
	err = offline_reopen(o, conf_table_cache(in->cl->conf, ""));
	if (!err) {
		store_info(o->store, &info);
		in->memory = info.mem_bytes;
	} else if (err == -ENOMEM && o->store) {
		cluster_note(in->cl, "this machine cannot run a node on the store: %s",
			     store_error_text(o->store));
	}
	return 0; /* the store is formatted in any case */
}

/* After formatting, so that an interruption leaves a usable store. The disk is still locked. */
static int prewrite_store(struct init *in)
{
	int err;

	if (in->r->quick || !(in->created || in->resumes) || !prewrite_helps(in->path))
		return 0;
	if (in->size >= PREWRITE_NOTE_BYTES)
		cluster_note(in->cl,
			     "writing all %s of %s once, which makes later writes faster; --quick "
			     "skips this",
			     SIZE_TEXT(in->size), in->path);
	err = prewrite_file(in->path);
	return err ? cluster_fail(in->cl, file_error(err), "cannot write %s: %s", in->path,
				  strerror(-err))
		   : 0;
}

static int run_format(struct init *in)
{
	bool check = !in->created && !in->r->force;
	struct offline o;
	const char *why;
	int err = offline_open_disk(&o, in->path, false, &why);
	int refusal = (!err || err == -XBD_ETOOSMALL) && check ? check_content(in) : 0;

	if (refusal)
		err = refusal;
	else if (err)
		err = cluster_fail(in->cl, err, "%s", why);
	else
		err = format_disk(in, &o) ?: mark_disk(in, &o) ?: prewrite_store(in);
	offline_free(&o);
	return err;
}

static int choose_args(struct init *in)
{
	struct store_format_args *a = &in->args;

	a->cluster = in->cl->conf->cluster;
	a->shards_max = in->r->shards_max;
	a->journal_bytes = in->r->journal_bytes;
	if (xbd_uuid_random(&a->uuid) || xbd_random(&a->seed, sizeof(a->seed)))
		return cluster_fail(in->cl, -EIO, "cannot get random numbers");
	divide_tag_uuid(in->path, &a->uuid);
	return 0;
}

int format_new_file(struct cluster *cl, const char *path, uint64_t size, uint32_t shards_max)
{
	char part[CONF_PATH_MAX + 16] = "";
	const struct store_request r = {.path = part, .shards_max = shards_max, .quick = true};
	struct init in = {.cl = cl, .r = &r, .path = part};
	int err = choose_args(&in);

	snprintf(part, sizeof(part), "%s.%d", path, (int)getpid());
	err = err ?: make_file(&in, size) ?: run_format(&in);
	if (!err && link(part, path) && errno != EEXIST)
		err = FILE_FAIL(cl->why, -errno, "create", path);
	if (in.created)
		unlink(part);
	return err;
}

int format_check(struct cluster *cl, const struct store_request *r)
{
	struct init in = {.cl = cl, .r = r, .path = r->path};
	int err = check_path(&in);

	return err || r->file_size || r->force ? err : check_content(&in);
}

int format_store(struct cluster *cl, const struct store_request *r, struct formatted *out)
{
	struct init in = {.cl = cl, .r = r, .path = r->path};
	int err = choose_args(&in) ?: check_path(&in);

	if (!err && r->file_size)
		err = make_file(&in, r->file_size);
	err = err ?: run_format(&in);
	if (err && in.created)
		unlink(r->path);
	*out = (struct formatted){in.args.uuid, in.size, in.memory};
	return err;
}

void format_describe(const struct setup *u, const char *path, const struct formatted *f)
{
	setup_tell(u, "%s: formatted, %s, store UUID %s", path, SIZE_TEXT(f->size),
		   UUID_TEXT(&f->store));
	if (f->memory)
		setup_tell(u, "daemon memory: up to %s", SIZE_TEXT(f->memory));
}
