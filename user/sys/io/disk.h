/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * struct disk over a file or block device by io_uring: O_DIRECT, registered file, registered
 * buffers for the memory that the caller names. Locks the file exclusively (flock) while open; a
 * block device that is mounted or taken by another driver is refused as well.
 *
 * Any number of ops may be submitted; IO_DISK_DEPTH of them are with the kernel at once. A discard
 * that the device turns out not to know ends with 0: it is advice.
 */
#ifndef XBD_IO_DISK_H
#define XBD_IO_DISK_H

#include <sys/uio.h>

#include "base/disk_watch.h"
#include "base/latency.h"
#include "sys/io/loop.h"
#include "engine/store/disk.h"

#define IO_DISK_DEPTH 256u

struct io_disk;

/* Counters: X(name, text) */
#define IO_DISK_COUNTERS(X)                                                                        \
	X(reads, "reads completed")                                                                \
	X(writes, "writes completed")                                                              \
	X(fua, "writes that included a flush")                                                     \
	X(flushes, "flushes completed")                                                            \
	X(skipped_flushes, "flushes that were not needed, because the writes were durable")        \
	X(discards, "discards completed")                                                          \
	X(discard_bytes, "bytes discarded")                                                        \
	X(read_bytes, "bytes read")                                                                \
	X(write_bytes, "bytes written")                                                            \
	X(fixed_ops, "transfers in registered buffers")                                            \
	X(copied_ops, "operations that went through a bounce buffer")                              \
	X(copied_bytes, "bytes copied through a bounce buffer")                                    \
	X(resumed, "transfers resumed after a short read or write")                                \
	X(queued, "operations that had to wait for a slot")                                        \
	X(errors, "operations that failed")                                                        \
	X(inline_calls, "system calls for files in memory")

/* Differs between two files or devices, also if one takes the name or number of the other. */
struct io_disk_id {
	uint64_t device, instance;
};

struct io_disk_info {
	struct io_disk_id id;
	bool direct;	    /* O_DIRECT in use; false = the file system refused it */
	bool fixed_file;    /* registered file in use */
	bool fixed_buffers; /* registered buffers in use */
	bool block_device;
	bool memory;	    /* a file in memory: plain system calls instead of io_uring */
	uint32_t mem_align; /* bytes: buffers aligned less than that are copied */
#define X(name, text) uint64_t name;
	IO_DISK_COUNTERS(X)
#undef X
};

/*
 * Open `path` for reading and writing. Errors: negative errno, -XBD_EINUSE, -XBD_ETOOSMALL; *why
 * then gets one line, valid until the next io_disk_open. A disk that is in use is tried again for a
 * second, and for ten while it is only being looked at.
 */
int io_disk_open(struct io_disk **out, struct loop *l, const char *path, const char **why);
/* The same for reading only: writes end with -EBADF. */
int io_disk_open_read(struct io_disk **out, struct loop *l, const char *path, const char **why);
/* A descriptor for reading, without the locks that a duplicate would keep; or negative errno. */
int io_disk_open_again(const struct io_disk *d);
/* Does a read with RWF_NOWAIT never sleep, even if the disk hangs? */
bool io_disk_honors_nowait(const struct io_disk *d);
/* Of a block device. They can change at any time. */
struct disk_limits io_disk_read_limits(const struct io_disk *d);
/*
 * Memory that most requests use; at most 16 areas, once, early. Best effort: 0
 * if all of it is registered, else negative errno, and everything works as well without.
 */
int io_disk_register(struct io_disk *d, const struct iovec *areas, unsigned n);
struct disk *io_disk_get(struct io_disk *d);
/*
 * Carry out what is queued for a file in memory; returns how many operations completed (always 0
 * for other files, whose completions come through the loop). It runs at the end of each turn by
 * itself; a daemon that wants to answer in the same turn calls it from its own hook.
 */
unsigned io_disk_run(struct io_disk *d);
void io_disk_info(const struct io_disk *d, struct io_disk_info *out);
/* The kernel's current setting, which can change at any time: durability must not depend on it. */
bool io_disk_has_write_cache(const struct io_disk *d);
/* The device at `path`, or below that file, is known to rotate. */
bool io_disk_is_hard_disk(const char *path);
/* Each from the turn of the loop that submitted the operation to the one that ended it; a discard
 * counts as `trim`. */
const struct latencies *io_disk_latencies(const struct io_disk *d);
/* Reads, writes and flushes that have reached the disk, and the sum of their latencies. For a file
 * in memory the sum is estimated from the operations that followed the previous call. */
void io_disk_load(struct io_disk *d, uint64_t *ops, uint64_t *ns);
struct disk_watch *io_disk_watch(struct io_disk *d);
/* Has the device become smaller, as a dead NVMe disk does? Checks once a second, and after errors.
 */
bool io_disk_has_shrunk(struct io_disk *d);
/* Its size in bytes at the last such check. */
uint64_t io_disk_last_size(const struct io_disk *d);
/*
 * Tells bad sectors from an outage of the disk: from now on a failed read ends only if other
 * sectors can be read, and otherwise halts the disk. Failed reads are also retried until `retry_ns`
 * after the next one.
 */
void io_disk_check_reads(struct io_disk *d, uint64_t retry_ns);
/* Is a failed read being checked or retried? */
bool io_disk_is_in_doubt(const struct io_disk *d);
/* As in a crash: no further op starts, and no `done` is called. `err` is the negative cause. */
void io_disk_halt(struct io_disk *d, int err);
/* 0 unless it is halted. */
int io_disk_halt_error(const struct io_disk *d);
/* The kernel has no op any more, so their memory can be freed. */
bool io_disk_is_idle(const struct io_disk *d);
/* No op may be in flight. NULL is fine. */
void io_disk_close(struct io_disk *d);

#endif
