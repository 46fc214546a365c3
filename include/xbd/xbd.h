/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * libxbd: use a volume from your own process, with no NBD and no other process in between. It does
 * what `xbd export` does, with the same settings, keys and records of the cluster.
 *
 *	struct xbd_volume *v = xbd_new();
 *
 *	if (xbd_open(v, "vol0", 0))
 *		errx(1, "%s", xbd_why(v));
 *	xbd_write(v, data, 4096, 0, handle_end, &request);
 *	while (!request.ended)
 *		xbd_run(v, -1);
 *	xbd_close(v);
 *
 * Functions that return int return 0, or a negative number: -errno or -XBD_E* (xbd/error.h).
 *
 * Threads. A volume belongs to the thread that called xbd_open: only that one may use it further.
 * Threads may have volumes of their own. Nothing is left to other threads on the way of a request;
 * all work is done inside xbd_run, by whoever calls it.
 *
 * Processes. fork() closes the volume's descriptors in the child, that of xbd_fd included. There,
 * requests fail with -XBD_ECLOSED, and xbd_close only frees the handle. The parent is not affected.
 *
 * Time. Call xbd_run again and again, also while there are no requests: ten times a second is
 * enough, or whenever xbd_fd is readable. Who stays away for longer loses no data. His leases end:
 * the next request waits until they are renewed, and storage nodes may have to be asked again.
 *
 * Buffers. From the call until the request has ended, the memory belongs to the library: do not
 * change what is being written, do not use what is being read. Any address and length will do;
 * reads into memory that is aligned to 4096 bytes are not copied.
 *
 * Order. Requests that overlap and are under way together may be done in either order. A write that
 * has ended is on the disks of a majority of its replicas, and every later read sees it.
 *
 * Other users. One at a time: whoever opens the volume, by xbd_open or `xbd export`, takes it away.
 * Requests of the user before fail with -XBD_EFENCED from then on. On the same host it is the other
 * way round: as long as the first user lives, nobody else can open the volume there. With
 * export.take_over = "if-free", which the packages set, xbd_open fails with -XBD_EINUSE while
 * another host serves the volume; xbd_set(v, "export.take_over", "always") overrides that.
 */
#ifndef XBD_XBD_H
#define XBD_XBD_H

#include <stddef.h>
#include <stdint.h>

#include "xbd/error.h"

#ifdef __cplusplus
extern "C" {
#endif

struct xbd_volume;

/* A request has ended: result is 0 or an error. Runs inside xbd_run or xbd_close. It may start new
 * requests, but not call these two. */
typedef void xbd_done_fn(void *arg, int result);

/* One line for people, without a newline. The library itself prints nothing. */
enum xbd_log_level { XBD_LOG_INFO, XBD_LOG_WARNING };
typedef void xbd_log_fn(void *arg, enum xbd_log_level level, const char *text);

/* A volume that is not open yet. NULL = no memory. */
struct xbd_volume *xbd_new(void);
/* Read this configuration file instead of /etc/xbd/xbd.conf. Before xbd_set. */
int xbd_configure(struct xbd_volume *v, const char *path);
/* Change a setting of xbd.conf(5): "meta", "key_file", "run_dir", "export.transport" ... */
int xbd_set(struct xbd_volume *v, const char *key, const char *value);
void xbd_set_log(struct xbd_volume *v, xbd_log_fn *log, void *arg);

/* The size of a volume by the cluster's records. Opens nothing, and takes it from nobody. */
int xbd_look_up(struct xbd_volume *v, const char *name, uint64_t *size);

/*
 * Open a volume. Returns as soon as this host is ready: the storage nodes are asked in xbd_run.
 * Requests may be started at once, and wait until the volume is served.
 */
#define XBD_READ_ONLY 0x1u /* refuse to change it */
int xbd_open(struct xbd_volume *v, const char *name, unsigned flags);
/*
 * Close and free. Does not wait: requests that have not ended do so now, with -XBD_ECLOSED, and
 * such a write may happen or not. NULL is fine.
 */
void xbd_close(struct xbd_volume *v);

/* What went wrong in the last call that failed, one line for people. */
const char *xbd_why(const struct xbd_volume *v);
/* The text of an error number, of either sign. */
const char *xbd_strerror(int err);

/*
 * Start a request; `done` may be NULL. It leaves with the next xbd_run, together with all others.
 * An error means that it was not started, and `done` is not called: -EINVAL (beyond the end, or too
 * long), -EAGAIN (too many at once: xbd_run first), -EROFS.
 */
int xbd_read(struct xbd_volume *v, void *buf, size_t length, uint64_t offset, xbd_done_fn *done,
	     void *arg);
int xbd_write(struct xbd_volume *v, const void *buf, size_t length, uint64_t offset,
	      xbd_done_fn *done, void *arg);
/* Every write that has ended is durable, so this has nothing to wait for. */
int xbd_flush(struct xbd_volume *v, xbd_done_fn *done, void *arg);
/* Give back the space of all blocks (4096 bytes) that lie wholly in the range. They read as zeroes;
 * what is left at either end stays. */
int xbd_trim(struct xbd_volume *v, uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg);
#define XBD_KEEP_SPACE 0x1u /* the range takes space afterwards: overwriting it never lacks any */
int xbd_write_zeroes(struct xbd_volume *v, uint64_t length, uint64_t offset, unsigned flags,
		     xbd_done_fn *done, void *arg);

/*
 * Send what was started, take in what has come, and call `done` of what has ended: everything
 * happens here. Waits for a request to end, but at most timeout_ms; 0 = not at all, -1 = for ever,
 * though not if there is no request. Returns how many have ended, or an error: -EPERM (another
 * thread) and -EDEADLK (from within `done`) change nothing, after others the volume can only be
 * closed.
 */
int xbd_run(struct xbd_volume *v, int timeout_ms);
/*
 * A descriptor for poll, epoll and the like, readable when xbd_run(v, 0) has something to do, also
 * after a request was started. Calling xbd_run(v, 0) right after starting requests saves a wait.
 * Do not read or close the descriptor.
 */
int xbd_fd(struct xbd_volume *v);

struct xbd_limits {
	uint64_t size;	       /* of the volume, bytes */
	uint32_t block_size;   /* requests that are aligned to it cost least */
	uint32_t length_max;   /* of a read or write, bytes; the others may be of any length */
	uint32_t requests_max; /* under way at once */
	uint32_t reserved[11];
};
void xbd_get_limits(const struct xbd_volume *v, struct xbd_limits *out);

enum xbd_phase {
	XBD_OPENING,   /* not served yet: requests wait */
	XBD_SERVING,   /* all is well, or a minority of replicas is missing */
	XBD_SUSPENDED, /* a majority of replicas cannot be reached: requests wait */
	XBD_FENCED,    /* another user has opened the volume: requests fail */
};
/* What BPF programs in the kernel do for this volume. The rest is done by plain UDP sockets, which
 * needs no privileges and more processor time. */
#define XBD_BPF_COPIES 0x1u /* a write leaves once, and is copied for each replica */
#define XBD_BPF_ACKS   0x2u /* acknowledgements are counted */
struct xbd_health {
	enum xbd_phase phase;
	uint32_t requests;	/* under way */
	uint32_t replicas;	/* of all parts of the volume */
	uint32_t replicas_down; /* of them, without an answer or lacking something */
	uint32_t bpf;		/* XBD_BPF_* */
	char bpf_why[256];	/* why not all of them, one line; "" = all */
	uint32_t reserved[8];
};
void xbd_get_health(const struct xbd_volume *v, struct xbd_health *out);

#ifdef __cplusplus
}
#endif

#endif
