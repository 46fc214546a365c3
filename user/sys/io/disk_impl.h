/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * For the files of the disk driver: disk_open.c opens a file and finds out what it can do, disk.c
 * carries out operations by io_uring, disk_memory.c those on files in memory, discard.c discards on
 * block devices, and disk_op.c counts them all.
 */
#ifndef XBD_IO_DISK_IMPL_H
#define XBD_IO_DISK_IMPL_H

#include "base/queue.h"
#include "sys/io/discard.h"
#include "sys/io/disk.h"
#include "sys/io/disk_flush.h"

#define DISK_BLOCK_MAX 4096u
#define DISK_AREAS     64u	    /* registered buffers: areas are cut into pieces of 1 GiB */
#define DISK_BOUNCE    (256u << 10) /* bytes */
#define DISK_PIECE     (64u << 20)  /* bytes: longest transfer of one SQE */
#define DISK_EARLY     (128u << 10) /* bytes written that do not wait for the end of the turn */
#define DISK_SAMPLES   64u
#define DISK_UNCACHED  "write t" /* how queue/write_cache begins if it is "write through" */

struct disk_req {
	struct loop_cb cb;
	struct io_disk *d;
	struct disk_op *op;
	uint64_t pos;	  /* bytes of op done */
	uint32_t len;	  /* bytes asked for in the running transfer */
	bool bounce;	  /* the running transfer uses the bounce buffer */
	bool stuck;	  /* the last transfer moved nothing */
	bool is_flushing; /* the op is a flush, or has DISK_FUA and is written */
	char setting[sizeof(DISK_UNCACHED) - 1]; /* of FLUSH_QUERY */
	struct flush flush;
	struct disk_req *next;
};

/* disk_outage.c */
struct disk_outage {
	uint8_t buffer[2 * DISK_BLOCK_MAX]; /* has an aligned block */
	struct disk_op probe;
	struct loop_timer timer;
	QUEUE(struct disk_op) failed; /* reads that wait for the next probe */
	struct disk_op *probed;	      /* ... and those that failed before the current one */
	uint64_t retry_ns, retry_until;
	unsigned place; /* of the probe */
	bool is_checked;
	int halt_error;
};

struct disk_cache {
	struct flush_state flushes;
	int setting_fd;	     /* queue/write_cache, or negative */
	uint64_t checked_at; /* when the hints were updated */
	uint64_t skipped_ns; /* sum of the latencies of skipped flushes */
};

/*
 * Operations on a file in memory mostly end in the turn that began them, and so take no time by the
 * loop's clock. Reading the real clock costs too much for each of them, so a few are timed.
 */
struct disk_samples {
	unsigned wanted, n;
	uint64_t sum_ns, mean_ns;
	uint64_t ops, ns; /* as last reported */
};

struct io_disk {
	struct disk disk;
	struct loop *loop;
	int fd, file; /* file: index of the registered file, or negative */
	struct io_disk_info info;
	struct latencies latencies;
	struct disk_watch watch;
	struct disk_cache cache;
	uint64_t size_checked_at;
	uint64_t last_size;
	bool shrunk;
	struct iovec areas[DISK_AREAS];
	unsigned nareas;
	uint8_t *bounce;	      /* NULL = never needed */
	struct disk_req *bounce_user; /* NULL = free */
	QUEUE(struct disk_req) bounce_wait;
	struct disk_req *free;
	QUEUE(struct disk_op) wait;	  /* no free request */
	QUEUE(struct disk_op) memory_ops; /* file in memory: to be carried out this turn */
	struct loop_hook hook;		  /* file in memory only */
	struct discarder *discarder;	  /* block device only, from its first discard on */
	bool ran;			  /* something completed in the last hook */
	unsigned inflight;
	unsigned pending; /* ops between disk_op_begin and disk_op_end */
	uint32_t unsent;  /* bytes prepared since the last early submission */
	struct disk_req reqs[IO_DISK_DEPTH];
	struct disk_outage outage;
	struct disk_samples samples;
};

/* What is found out about an open file. */
struct disk_probe {
	struct io_disk_id id;
	uint64_t size;
	uint32_t block_size, mem_align;
	uint32_t discard_unit, discard_phase;
	bool direct, block_device, volatile_cache, discard, thin, rotational;
	bool memory; /* tmpfs */
};

/* Open and lock `path`; *fd and *p on success. why: at least 512 bytes. */
int disk_probe_open(const char *path, bool read_only, int *fd, struct disk_probe *p, char *why,
		    size_t why_size);

/* Opens /sys/dev/block/MAJOR:MINOR/NAME; or negative errno. */
int disk_open_attr(dev_t dev, const char *name);

/* `name` is the kernel's, of a disk or a partition. */
bool disk_name_honors_nowait(const char *name);

/* A write could give a truncated file its size back, and so hide the loss from the next opening. */
static inline bool disk_refuses(const struct io_disk *d, const struct disk_op *op)
{
	return d->shrunk && op->kind == DISK_WRITE;
}

/* An op was submitted. */
void disk_op_begin(struct io_disk *d, struct disk_op *op);
/* An op has ended: count it, and call its `done`. */
void disk_op_end(struct io_disk *d, struct disk_op *op, int res);

/* disk_outage.c: true = it has taken the failed op, and calls its `done` later or never. */
bool disk_outage_take(struct io_disk *d, struct disk_op *op);

/* disk_memory.c */
void disk_memory_setup(struct io_disk *d);
void disk_memory_submit(struct io_disk *d, struct disk_op *op);
void disk_memory_close(struct io_disk *d);

#endif
