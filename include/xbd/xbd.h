/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * libxbd: access a volume directly from the calling process, without NBD. It uses the same
 * settings, keys and cluster metadata as `xbd export`. See libxbd(3).
 *
 *	struct xbd_volume *v = xbd_new();
 *
 *	if (xbd_open(v, "vol0", 0))
 *		errx(1, "%s", xbd_why(v));
 *	xbd_write(v, data, 4096, 0, on_completion, &request);
 *	while (!request.completed)
 *		xbd_run(v, -1);
 *	xbd_close(v);
 *
 * Errors. Functions that return int return a negative number on failure: -errno or -XBD_E*
 * (xbd/error.h). On success they return 0, unless documented otherwise.
 *
 * Threads. Only the thread that called xbd_open may use the volume. Different threads may open
 * different volumes. The I/O path has no background threads: all its work is done in xbd_run.
 *
 * Processes. fork() closes the volume's descriptors in the child, including that of xbd_fd. There,
 * requests fail with -XBD_ECLOSED, and xbd_close only frees the handle. The parent is not affected.
 *
 * Polling. Call xbd_run regularly, even without I/O: ten times per second, or whenever xbd_fd is
 * readable. A caller that polls less often loses no data, but its leases expire: the next request
 * waits until they are renewed, which may require querying the storage nodes again.
 *
 * Buffers. A buffer belongs to the library until its request completes: do not modify a write
 * buffer or access a read buffer. Any address and length are valid. A read avoids a copy if buffer,
 * offset and length are aligned to 4096 bytes, unless export.on_no_quorum is "io-error".
 *
 * Ordering. Overlapping requests that are in flight at the same time execute in any order. A
 * completed write is durable on a majority of its replicas and visible to every later read.
 *
 * Ownership. A volume has one owner at a time. Opening it on another host, with xbd_open or
 * `xbd export`, takes it over; the previous owner's requests then fail with -XBD_EFENCED. On the
 * same host, a second open fails while the owner is alive. With export.take_over = "if-free", which
 * is the default, xbd_open fails with -XBD_EINUSE while another host owns the volume, unless
 * this host is a named standby; xbd_set(v, "export.take_over", "always") overrides that.
 */
#ifndef XBD_XBD_H
#define XBD_XBD_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "xbd/error.h"

#ifdef __cplusplus
extern "C" {
#endif

struct xbd_volume;

/*
 * Completion callback: result is 0 or a negative error code. It runs inside xbd_run or xbd_close.
 * It may submit new requests, but must not call either of those two functions.
 */
typedef void xbd_done_fn(void *arg, int result);

/* Log callback: text is one human-readable line without a newline. The library prints nothing. */
enum xbd_log_level { XBD_LOG_INFO, XBD_LOG_WARNING };
typedef void xbd_log_fn(void *arg, enum xbd_log_level level, const char *text);

/* Allocates a handle that is not open yet. Returns NULL if memory is exhausted. */
struct xbd_volume *xbd_new(void);
/* Loads this configuration file instead of /etc/xbd/xbd.conf. Call it before xbd_set. */
int xbd_configure(struct xbd_volume *v, const char *path);
/* Overrides a setting of xbd.conf(5), such as "meta" or "export.transport", before xbd_open. */
int xbd_set(struct xbd_volume *v, const char *key, const char *value);
void xbd_set_log(struct xbd_volume *v, xbd_log_fn *log, void *arg);
/* Called inside xbd_run when the open volume has grown. The new size can be used at once. */
typedef void xbd_resize_fn(void *arg, uint64_t size);
void xbd_set_resize(struct xbd_volume *v, xbd_resize_fn *resized, void *arg);

/* Gets the size of a volume from the metadata, without opening it or taking it over. */
int xbd_look_up(struct xbd_volume *v, const char *name, uint64_t *size);

/*
 * Opens a volume. Returns as soon as this host is set up; xbd_run completes the open with the
 * storage nodes. Requests can be submitted immediately and wait until the volume is available.
 * "VOLUME@NAME" opens a snapshot, read-only and without taking the volume over.
 */
#define XBD_READ_ONLY 0x1u /* reject requests that modify the volume */
int xbd_open(struct xbd_volume *v, const char *name, unsigned flags);
/*
 * Closes the volume and frees the handle. It blocks until the replicas that respond have all
 * completed writes: usually one round trip, at most 60 s. Requests in flight complete with
 * -XBD_ECLOSED; such a write may or may not take effect. v may be NULL.
 */
void xbd_close(struct xbd_volume *v);

/* The cause of the last failed call, as one human-readable line. */
const char *xbd_why(const struct xbd_volume *v);
/* Describes an error code of either sign. */
const char *xbd_strerror(int err);

/*
 * Submit a request; `done` may be NULL. The next xbd_run sends all submitted requests as a batch.
 * On error the request is not submitted and `done` is not called: -EINVAL (out of range or too
 * long), -EAGAIN (too many requests in flight: call xbd_run first), -EROFS.
 */
int xbd_read(struct xbd_volume *v, void *buf, size_t length, uint64_t offset, xbd_done_fn *done,
	     void *arg);
int xbd_write(struct xbd_volume *v, const void *buf, size_t length, uint64_t offset,
	      xbd_done_fn *done, void *arg);
/* The array of iovecs, like the buffers, belongs to the library until the request completes. */
int xbd_readv(struct xbd_volume *v, const struct iovec *iov, int iovcnt, uint64_t offset,
	      xbd_done_fn *done, void *arg);
int xbd_writev(struct xbd_volume *v, const struct iovec *iov, int iovcnt, uint64_t offset,
	       xbd_done_fn *done, void *arg);
/* Completed writes are already durable, so a flush has nothing to wait for. */
int xbd_flush(struct xbd_volume *v, xbd_done_fn *done, void *arg);
/*
 * Deallocates all 4096-byte blocks that lie entirely within the range; they then read as zeroes.
 * Partial blocks at either end are unchanged.
 */
int xbd_trim(struct xbd_volume *v, uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg);
#define XBD_KEEP_SPACE 0x1u /* allocate the range: overwriting it never fails with -ENOSPC */
int xbd_write_zeroes(struct xbd_volume *v, uint64_t length, uint64_t offset, unsigned flags,
		     xbd_done_fn *done, void *arg);

#define XBD_EXTENT_HOLE 0x1u /* takes no space */
#define XBD_EXTENT_ZERO 0x2u /* reads as zeroes */
struct xbd_extent {
	uint64_t length; /* bytes */
	uint32_t flags;	 /* XBD_EXTENT_*; 0 = may hold data */
	uint32_t reserved;
};
/*
 * Submits a query for consecutive extents, starting at `offset`. *count is the array's capacity
 * and, after a successful completion, the number of extents, at least 1. They never exceed the
 * range, but may cover only its start: query again for the rest.
 */
int xbd_get_extents(struct xbd_volume *v, struct xbd_extent *extents, size_t *count,
		    uint64_t length, uint64_t offset, xbd_done_fn *done, void *arg);

/*
 * Sends submitted requests, processes replies and runs completion callbacks. Waits up to timeout_ms
 * for a completion: 0 does not wait; -1 waits indefinitely, unless no request is in flight.
 * Returns the number of completed requests, or an error. -EPERM (wrong thread) and -EDEADLK (called
 * from a callback) leave the volume usable; after any other error it can only be closed.
 */
int xbd_run(struct xbd_volume *v, int timeout_ms);
/*
 * Returns a descriptor for poll or epoll. It is readable when xbd_run(v, 0) has work to do, also
 * after a submission. Calling xbd_run(v, 0) right after submitting requests saves one poll.
 * Do not read from or close the descriptor.
 */
int xbd_fd(struct xbd_volume *v);

struct xbd_limits {
	uint64_t size;	       /* volume size in bytes; it can grow during xbd_run */
	uint32_t block_size;   /* most efficient request alignment */
	uint32_t length_max;   /* bytes per read or write; other requests are unlimited */
	uint32_t requests_max; /* in flight */
	uint32_t reserved[11];
};
void xbd_get_limits(const struct xbd_volume *v, struct xbd_limits *out);

enum xbd_phase {
	XBD_OPENING,   /* not available yet: requests wait */
	XBD_SERVING,   /* available; a minority of replicas may be missing */
	XBD_SUSPENDED, /* no majority of replicas is reachable: requests wait */
	XBD_FENCED,    /* taken over by another owner, or the mirror's other site: requests fail */
};
/*
 * BPF offloads active for this volume. Without them the library uses plain UDP sockets, which need
 * no privileges but more CPU time.
 */
#define XBD_BPF_COPIES 0x1u /* fan-out: a write is sent once and cloned for each replica */
#define XBD_BPF_ACKS   0x2u /* ACK aggregation */
struct xbd_health {
	enum xbd_phase phase;
	uint32_t requests;	/* in flight */
	uint32_t replicas;	/* total over all shards */
	uint32_t replicas_down; /* replicas that are unresponsive or out of sync */
	uint32_t bpf;		/* XBD_BPF_* */
	char bpf_why[256];	/* why an offload is inactive, one line; "" = all active */
	uint32_t reserved[8];
};
void xbd_get_health(const struct xbd_volume *v, struct xbd_health *out);

#ifdef __cplusplus
}
#endif

#endif
