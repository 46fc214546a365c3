/* SPDX-License-Identifier: BSD-2-Clause */
/* Metadata as files: DIR/cluster, DIR/node/NAME, DIR/volume/NAME. */
#include "control/meta/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/config/paths.h"
#include "sys/io/file.h"
#include "control/meta/file_lock.h"

/*
 * Any user who can open the directory can read the records, and defer a deletion with a lock.
 * A directory that exists keeps its access.
 */
static int make_private_dir(const char *place)
{
	char path[CONF_PATH_MAX];
	struct stat made;
	int fd, err;

	snprintf(path, sizeof(path), "%s", place);
	for (size_t n = strlen(path); n > 1 && path[n - 1] == '/'; n--)
		path[n - 1] = 0;
	err = path_make_dir_of(path);
	if (err || !stat(path, &made))
		return err;
	if (mkdir(path, 0750))
		return errno == EEXIST ? 0 : -errno;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (!geteuid()) /* fails where root is squashed; the daemons then name the cause */
		(void)!fchown(fd, (uid_t)-1, file_find_daemons().gid);
	if (!fstat(fd, &made)) /* whatever the umask */
		(void)fchmod(fd, (made.st_mode & 07777) | 0750);
	close(fd);
	return 0;
}

static int file_open(void **ctx, const char *place, const struct meta_options *o, char *why,
		     size_t why_size)
{
	bool create = o->create;
	static const char *const sub[] = {"node", "volume"};
	struct file_meta *fm;
	int err;

	if (strlen(place) >= sizeof(fm->place))
		return text_why(why, why_size, -ENAMETOOLONG, "metadata path is too long");
	fm = calloc(1, sizeof(*fm));
	if (!fm)
		return -ENOMEM;
	snprintf(fm->place, sizeof(fm->place), "%s", place);
	fm->this_place = o->this_place;
	err = create ? make_private_dir(place) : 0;
	if (err) {
		errno = -err;
		goto fail;
	}
	fm->dir = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fm->dir < 0)
		goto fail;
	for (unsigned i = 0; create && i < sizeof(sub) / sizeof(sub[0]); i++) {
		if (path_make_dir_at(fm->dir, sub[i]) && errno != EEXIST) {
			close(fm->dir);
			goto fail;
		}
	}
	file_recover(fm);
	*ctx = fm;
	return 0;
fail:
	free(fm);
	return text_why(why, why_size, file_error(-errno), "cannot %s metadata directory %s: %s%s",
			create ? "create or open" : "open", place, strerror(errno),
			errno == EACCES && !create ? ": use sudo, or a user in its group" : "");
}

static void file_close(void *ctx)
{
	struct file_meta *fm = ctx;

	while (json_object_size(fm->locks))
		file_lock_release(fm->dir, fm->locks,
				  json_object_iter_key(json_object_iter(fm->locks)));
	json_decref(fm->locks);
	close(fm->dir);
	free(fm);
}

static int file_lock(void *ctx, const char *name, const char *text, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	int err = 0;

	if (!fm->locks)
		fm->locks = json_object();
	if (text)
		err = file_lock_take(fm->dir, fm->locks, name, text);
	else
		file_lock_release(fm->dir, fm->locks, name);
	if (err == -EBUSY || err == -EROFS) /* callers act on these */
		return text_why(why, why_size, err, "cannot write to %s: %s", fm->place,
				strerror(-err));
	return err ? file_fail(why, why_size, err, "write to", fm->place) : 0;
}

static int file_list_locks(void *ctx, json_t *texts, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;
	int err = file_lock_list(fm->dir, texts);

	return err ? text_why(why, why_size, file_error(err),
			      "cannot read %s/" META_KIND_LOCK ": %s", fm->place, strerror(-err))
		   : 0;
}

static int file_renew_locks(void *ctx, char *why, size_t why_size)
{
	struct file_meta *fm = ctx;

	return json_object_size(fm->locks) ? file_check_place(fm, why, why_size) : 0;
}

const struct meta_backend_ops meta_backend_file = {
	.open = file_open,
	.close = file_close,
	.get = file_get,
	.transact = file_transact,
	.list = file_list,
	.read_page = file_read_page,
	.lock = file_lock,
	.list_locks = file_list_locks,
	.renew_locks = file_renew_locks,
};
