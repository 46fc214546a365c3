/* SPDX-License-Identifier: BSD-2-Clause */
/* Virtual time for BPF programs, which sample packets by it and compare it with their daemon's. */
#include <err.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>

#include "lockstep.h"

#define CALL	   (BPF_JMP | BPF_CALL)
#define LOAD_IMM64 (BPF_LD | BPF_DW)
#define READ_INSNS 3

static bool reads_clock(const struct bpf_insn *i)
{
	return i->code == CALL && !i->src_reg &&
	       (i->imm == BPF_FUNC_ktime_get_ns || i->imm == BPF_FUNC_ktime_get_boot_ns ||
		i->imm == BPF_FUNC_ktime_get_coarse_ns);
}

/* next: the new positions of the instructions, indexed relative to the one after i. */
static struct bpf_insn relocate(struct bpf_insn i, const int *next)
{
	if ((i.code == CALL && i.src_reg == BPF_PSEUDO_CALL) ||
	    (i.code == LOAD_IMM64 && i.src_reg == BPF_PSEUDO_FUNC))
		i.imm = next[i.imm] - next[0];
	else if (i.code != CALL && (BPF_CLASS(i.code) == BPF_JMP || BPF_CLASS(i.code) == BPF_JMP32))
		i.off = (int16_t)(next[i.off] - next[0]);
	return i;
}

long lockstep_load_program(long (*call)(long, ...), const union bpf_attr *attr, int clock_map)
{
	const struct bpf_insn read_map[READ_INSNS] = {
		{.code = LOAD_IMM64, .src_reg = BPF_PSEUDO_MAP_VALUE, .imm = clock_map},
		{0},
		{.code = BPF_LDX | BPF_MEM | BPF_DW}, /* r0 = *r0 */
	};
	const struct bpf_insn *old = (void *)(uintptr_t)attr->insns;
	const struct bpf_func_info *old_funcs = (void *)(uintptr_t)attr->func_info;
	struct bpf_insn *insns = calloc(attr->insn_cnt, sizeof(read_map));
	struct bpf_func_info *funcs = calloc(attr->func_info_cnt + 1, sizeof(*funcs));
	int *position = calloc(attr->insn_cnt + 1, sizeof(*position));
	union bpf_attr patched = *attr;
	long fd;

	if (!insns || !funcs || !position)
		err(1, "calloc");
	for (unsigned i = 0; i < attr->insn_cnt; i++)
		position[i + 1] = position[i] + (reads_clock(&old[i]) ? READ_INSNS : 1);
	for (unsigned i = 0; i < attr->insn_cnt; i++)
		if (reads_clock(&old[i]))
			memcpy(&insns[position[i]], read_map, sizeof(read_map));
		else
			insns[position[i]] = relocate(old[i], &position[i + 1]);
	for (unsigned i = 0; i < attr->func_info_cnt; i++)
		funcs[i] = (struct bpf_func_info){position[old_funcs[i].insn_off],
						  old_funcs[i].type_id};
	patched.insns = (uintptr_t)insns;
	patched.insn_cnt = position[attr->insn_cnt];
	patched.func_info = (uintptr_t)funcs;
	patched.line_info_cnt = 0;
	fd = call(SYS_bpf, BPF_PROG_LOAD, &patched, sizeof(patched));
	free(position);
	free(funcs);
	free(insns);
	return fd;
}
