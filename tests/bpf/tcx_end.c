/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * xbd-tcx-end DEV: attaches a tcx program that passes each packet to the stack and so ends the
 * chain, as some CNI plugins do. It stays until the device is deleted.
 */
#include <bpf/bpf.h>
#include <net/if.h>

#define TCX_INGRESS_TYPE 46
#define TCX_PASS	 0

int main(int argc, char **argv)
{
	const struct bpf_insn pass[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = TCX_PASS},
					{.code = BPF_JMP | BPF_EXIT}};
	int prog = bpf_prog_load(BPF_PROG_TYPE_SCHED_CLS, "ends_chain", "GPL", pass, 2, NULL);

	return argc != 2 || prog < 0 ||
	       bpf_prog_attach(prog, (int)if_nametoindex(argv[1]),
			       (enum bpf_attach_type)TCX_INGRESS_TYPE, 0);
}
