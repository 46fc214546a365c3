/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * An engine for fio that uses a volume through libxbd:
 *
 *	fio --name=test --ioengine=external:build/user/fio/xbd-fio.so --volume=vol0
 *
 * Each job opens a volume of its own. As in a program with an event loop, requests leave together:
 * those that fio starts for each request that has ended, once it has seen all of these.
 */
#include <fio.h>
#include <optgroup.h>
#include <stdbool.h>

#include "xbd/xbd.h"

#define OPEN_MS 60000u /* a volume that is not served by then is an error */
#define STEP_MS 100u

struct options {
	void *td; /* fio's */
	char *volume, *conf, *settings;
};

struct job {
	struct xbd_volume *volume;
	/* In order; the first `told` are those that fio looks at, or has looked at. It may start
	 * them again meanwhile, so there is room for twice the depth. */
	struct io_u **ended;
	unsigned n, told;
};

static struct fio_option options[] = {
	{
		.name = "volume",
		.lname = "xbd volume",
		.type = FIO_OPT_STR_STORE,
		.off1 = offsetof(struct options, volume),
		.help = "volume name",
		.category = FIO_OPT_C_ENGINE,
		.group = FIO_OPT_G_INVALID,
	},
	{
		.name = "conf",
		.lname = "xbd configuration",
		.type = FIO_OPT_STR_STORE,
		.off1 = offsetof(struct options, conf),
		.help = "configuration file; default: /etc/xbd/xbd.conf",
		.category = FIO_OPT_C_ENGINE,
		.group = FIO_OPT_G_INVALID,
	},
	{
		.name = "settings",
		.lname = "xbd settings",
		.type = FIO_OPT_STR_STORE,
		.off1 = offsetof(struct options, settings),
		.help = "overrides for the configuration file, as KEY=VALUE,KEY=VALUE",
		.category = FIO_OPT_C_ENGINE,
		.group = FIO_OPT_G_INVALID,
	},
	{.name = NULL},
};

static void print_warning(void *arg, enum xbd_log_level level, const char *text)
{
	if (level == XBD_LOG_WARNING)
		log_err("xbd: %s\n", text);
}

static int apply_settings(struct xbd_volume *v, const char *settings)
{
	char *copy = strdup(settings ? settings : ""), *rest = copy, *one, *value;
	int err = copy ? 0 : -ENOMEM;

	while (!err && (one = strsep(&rest, ","))) {
		value = strchr(one, '=');
		if (value)
			*value++ = 0;
		if (*one)
			err = xbd_set(v, one, value ? value : "");
	}
	free(copy);
	return err;
}

/* A volume with the settings of the job. NULL after a message. */
static struct xbd_volume *new_volume(const struct options *o)
{
	struct xbd_volume *v = xbd_new();
	int err = v ? 0 : -ENOMEM;

	if (v)
		xbd_set_log(v, print_warning, NULL);
	if (!err && o->conf)
		err = xbd_configure(v, o->conf);
	if (!err)
		err = apply_settings(v, o->settings);
	if (!err)
		return v;
	log_err("xbd: %s\n", v ? xbd_why(v) : "out of memory");
	xbd_close(v);
	return NULL;
}

/* In fio's main process, before there are jobs: nothing is opened here. */
static int set_up(struct thread_data *td)
{
	const struct options *o = td->eo;
	struct xbd_volume *v;
	uint64_t size = 0;
	int err;

	if (!o->volume) {
		log_err("xbd: --volume=NAME is required\n");
		return 1;
	}
	v = new_volume(o);
	if (!v)
		return 1;
	err = xbd_look_up(v, o->volume, &size);
	if (err)
		log_err("xbd: %s\n", xbd_why(v));
	xbd_close(v);
	if (err)
		return 1;
	if (!td->files_index) {
		add_file(td, o->volume, 0, 0);
		td->o.nr_files = td->o.nr_files ? td->o.nr_files : 1;
		td->o.open_files++;
	}
	td->files[0]->real_file_size = size;
	return 0;
}

/* So that the first requests do not count the time that this takes. */
static int wait_until_served(const struct thread_data *td, struct xbd_volume *v)
{
	struct xbd_health h = {.phase = XBD_OPENING};

	for (unsigned ms = 0; ms < OPEN_MS && !td->terminate; ms += STEP_MS) {
		int n = xbd_run(v, STEP_MS);

		if (n < 0)
			return n;
		xbd_get_health(v, &h);
		if (h.phase == XBD_SERVING || h.phase == XBD_FENCED) /* a request tells why */
			return 0;
	}
	/* With all its replicas, the volume waits for its book or mirror, and so can the requests.
	 */
	return h.replicas_down ? -XBD_ENOQUORUM : 0;
}

static int start_job(struct thread_data *td)
{
	const struct options *o = td->eo;
	struct job *j = calloc(1, sizeof(*j));
	int err;

	if (!j)
		return 1;
	td->io_ops_data = j;
	j->ended = calloc(2 * (size_t)td->o.iodepth, sizeof(struct io_u *));
	j->volume = new_volume(o);
	if (!j->ended || !j->volume)
		return 1;
	err = xbd_open(j->volume, o->volume, td_write(td) || td_trim(td) ? 0 : XBD_READ_ONLY);
	if (err) {
		log_err("xbd: %s\n", xbd_why(j->volume));
		return 1;
	}
	err = wait_until_served(td, j->volume);
	if (err)
		log_err("xbd: volume %s: %s\n", o->volume, xbd_strerror(err));
	return err ? 1 : 0;
}

static void end_job(struct thread_data *td)
{
	struct job *j = td->io_ops_data;

	if (!j)
		return;
	xbd_close(j->volume);
	free(j->ended);
	free(j);
	td->io_ops_data = NULL;
}

/* fio knows the numbers of errno.h only. */
static int errno_of(int err)
{
	return err == -XBD_EFENCED || err == -XBD_ECLOSED ? ESHUTDOWN : -err;
}

static void note_end(void *arg, int result)
{
	struct io_u *io = arg;
	struct job *j = io->engine_data;

	io->error = (unsigned)errno_of(result);
	j->ended[j->n++] = io;
}

static int start_request(struct xbd_volume *v, struct io_u *io)
{
	switch (io->ddir) {
	case DDIR_READ:
		return xbd_read(v, io->xfer_buf, io->xfer_buflen, io->offset, note_end, io);
	case DDIR_WRITE:
		return xbd_write(v, io->xfer_buf, io->xfer_buflen, io->offset, note_end, io);
	case DDIR_TRIM:
		return xbd_trim(v, io->xfer_buflen, io->offset, note_end, io);
	case DDIR_SYNC:
	case DDIR_DATASYNC:
		return xbd_flush(v, note_end, io);
	default:
		return -EOPNOTSUPP;
	}
}

static enum fio_q_status queue_request(struct thread_data *td, struct io_u *io)
{
	struct job *j = td->io_ops_data;
	int err;

	io->engine_data = j;
	err = start_request(j->volume, io);
	if (err == -EAGAIN)
		return FIO_Q_BUSY;
	if (!err)
		return FIO_Q_QUEUED;
	io->error = (unsigned)errno_of(err);
	return FIO_Q_COMPLETED;
}

static int send_requests(struct thread_data *td)
{
	struct job *j = td->io_ops_data;
	int n = j->n > j->told ? 0 : xbd_run(j->volume, 0);

	return n < 0 ? -errno_of(n) : 0;
}

static int wait_for_ends(struct thread_data *td, unsigned min, unsigned max,
			 const struct timespec *t)
{
	struct job *j = td->io_ops_data;
	int timeout = t ? (int)(t->tv_sec * 1000 + t->tv_nsec / 1000000) : -1;

	j->n -= j->told;
	memmove(j->ended, j->ended + j->told, j->n * sizeof(*j->ended));
	j->told = 0;
	while (!j->n || j->n < min) {
		int n = xbd_run(j->volume, min ? timeout : 0);

		if (n < 0)
			return -errno_of(n);
		if (!n)
			break;
	}
	j->told = j->n < max ? j->n : max;
	return (int)j->told;
}

static struct io_u *get_ended(struct thread_data *td, int i)
{
	struct job *j = td->io_ops_data;

	return j->ended[i];
}

static char *explain_error(struct io_u *io)
{
	return strdup(xbd_strerror(io->error == ESHUTDOWN ? XBD_EFENCED : (int)io->error));
}

/* The same as newer versions of fio call it. */
static char *explain_error_of_job(struct thread_data *td, struct io_u *io)
{
	return explain_error(io);
}

static int do_nothing(struct thread_data *td, struct fio_file *f)
{
	return 0;
}

/* fio looks for this name. */
extern struct ioengine_ops ioengine;
struct ioengine_ops ioengine = {
	.name = "xbd",
	.version = FIO_IOOPS_VERSION,
	/* no offload: only the thread that opened a volume may start requests */
	.flags = FIO_DISKLESSIO | FIO_NOEXTEND | FIO_RAWIO | FIO_MEMALIGN | FIO_NO_OFFLOAD,
	.setup = set_up,
	.init = start_job,
	.cleanup = end_job,
	.queue = queue_request,
	.commit = send_requests,
	.getevents = wait_for_ends,
	.event = get_ended,
	.errdetails = _Generic(ioengine.errdetails,
		char *(*)(struct io_u *): explain_error,
		default: explain_error_of_job),
	.open_file = do_nothing,
	.close_file = do_nothing,
	.invalidate = do_nothing,
	.options = options,
	.option_struct_size = sizeof(struct options),
};
