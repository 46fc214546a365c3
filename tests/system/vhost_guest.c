/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The init process of a Linux guest: loads the modules /0.ko, /1.ko ..., then writes and reads
 * /dev/vda from several threads. A buffer that was read is checked only many requests later, so
 * that memory that a migration failed to copy shows. It prints "count N size BYTES" lines, or
 * "FAIL".
 */
#include <fcntl.h>
#include <linux/fs.h>
#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#define THREADS 8u
#define SLOTS	64u   /* of each thread, on the disk and in memory */
#define WORDS	1024u /* of a slot */
#define BYTES	(WORDS * sizeof(uint64_t))

static uint64_t count;
static int disk;

static void fail(const char *what, uint64_t n)
{
	printf("FAIL: %s (%llu)\n", what, (unsigned long long)n);
	fflush(stdout);
	exit(1);
}

static void *run_load(void *arg)
{
	const uint64_t thread = (uintptr_t)arg;
	uint64_t *out = aligned_alloc(4096, (SLOTS + 1) * BYTES);
	cpu_set_t cpu;

	CPU_ZERO(&cpu);
	CPU_SET(thread % 2, &cpu);
	sched_setaffinity(0, sizeof(cpu), &cpu);
	for (uint64_t n = 0;; n++) {
		uint64_t *in = out + (1 + n % SLOTS) * WORDS;
		/* odd threads are misaligned to the volume's blocks */
		off_t at = (off_t)((thread * (SLOTS + 1) + n % SLOTS) * BYTES + thread % 2 * 512);

		for (uint64_t i = 0; i < WORDS; i++) {
			if (n >= SLOTS && in[i] != ((n - SLOTS) << 16 | thread << 12 | i))
				fail("wrong data", n);
			out[i] = n << 16 | thread << 12 | i;
		}
		if (pwrite(disk, out, BYTES, at) != BYTES || pread(disk, in, BYTES, at) != BYTES)
			fail("I/O error", n);
		__atomic_fetch_add(&count, 1, __ATOMIC_RELAXED);
	}
	return NULL;
}

static void load_modules(void)
{
	for (unsigned i = 0;; i++) {
		char path[32];
		int fd;

		snprintf(path, sizeof(path), "/%u.ko", i);
		fd = open(path, O_RDONLY);
		if (fd < 0)
			return;
		if (syscall(SYS_finit_module, fd, "", 0))
			fail("module", i);
		close(fd);
	}
}

int main(void)
{
	uint64_t range[2] = {16 << 20, 1 << 20}, size;
	pthread_t thread;

	mount("dev", "/dev", "devtmpfs", 0, NULL);
	load_modules();
	while ((disk = open("/dev/vda", O_RDWR | O_DIRECT)) < 0)
		usleep(100000);
	if (ioctl(disk, BLKDISCARD, range) || ioctl(disk, BLKZEROOUT, range))
		fail("discard or write zeroes", 0);
	for (uintptr_t i = 0; i < THREADS; i++)
		pthread_create(&thread, NULL, run_load, (void *)i);
	while (!ioctl(disk, BLKGETSIZE64, &size)) {
		printf("count %llu size %llu\n",
		       (unsigned long long)__atomic_load_n(&count, __ATOMIC_RELAXED),
		       (unsigned long long)size);
		fflush(stdout);
		usleep(100000);
	}
	fail("no size", 0);
}
