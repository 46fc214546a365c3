/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * A QEMU plugin that counts how often each translated block runs, for `run --profile`. The counts
 * are in the file that its argument `into=PATH` names; scripts/bench.d/instructions_profile.py
 * reads and resets them while the VM runs. Debian ships no header for plugins.
 */
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BLOCKS_MAX (1u << 23)

struct block;
typedef void translated_fn(uint64_t plugin, struct block *b);
typedef void executed_fn(unsigned cpu, void *data);

void qemu_plugin_register_vcpu_tb_trans_cb(uint64_t plugin, translated_fn *fn);
void qemu_plugin_register_vcpu_tb_exec_cb(struct block *b, executed_fn *fn, int flags, void *data);
uint64_t qemu_plugin_tb_vaddr(const struct block *b);
size_t qemu_plugin_tb_n_insns(const struct block *b);
int qemu_plugin_install(uint64_t plugin, const void *info, int argc, char **argv);

/* QEMU 9 refuses version 1, and earlier ones know no other. */
int qemu_plugin_version = QEMU_MAJOR < 9 ? 1 : 2;

static struct {
	uint64_t used;
	uint64_t runs[BLOCKS_MAX];
	uint64_t address[BLOCKS_MAX];
	uint64_t instructions[BLOCKS_MAX];
} *table;

static void count_run(unsigned cpu, void *runs)
{
	++*(uint64_t *)runs;
}

static void add_block(uint64_t plugin, struct block *b)
{
	uint64_t i = table->used;

	if (i == BLOCKS_MAX)
		return;
	table->address[i] = qemu_plugin_tb_vaddr(b);
	table->instructions[i] = qemu_plugin_tb_n_insns(b);
	table->used++;
	qemu_plugin_register_vcpu_tb_exec_cb(b, count_run, 0, &table->runs[i]);
}

int qemu_plugin_install(uint64_t plugin, const void *info, int argc, char **argv)
{
	int fd;

	if (argc != 1 || strncmp(argv[0], "into=", 5) != 0)
		return -1;
	fd = open(argv[0] + 5, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || ftruncate(fd, sizeof(*table)))
		return -1;
	table = mmap(NULL, sizeof(*table), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (table == MAP_FAILED)
		return -1;
	qemu_plugin_register_vcpu_tb_trans_cb(plugin, add_block);
	return 0;
}
