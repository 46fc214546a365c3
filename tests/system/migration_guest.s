# SPDX-License-Identifier: BSD-2-Clause
# A boot sector that counts. It writes each number to one of 64 sectors in turn, after it has checked that the sector
# holds the number of 64 steps before. It stops at the first error.
	.code16
	.set count, 0x7000		# the last number whose write was acknowledged
	.set failed, 0x7004
	.set buffer, 0x8000
	.set base, 0x7c00
start:	xor %ax, %ax
	mov %ax, %ds
	mov %ax, %ss
	mov $0x6000, %sp
	movl $0, count
	movl $0, failed
next:	mov count, %eax
	and $63, %eax
	add $64, %eax
	mov %eax, base + sector - start
	mov $0x42, %ah
	call disk
	mov count, %eax
	sub $63, %eax
	jbe write
	cmp buffer, %eax
	jne fail
write:	mov count, %eax
	inc %eax
	mov %eax, buffer
	mov $0x4300, %ax
	call disk
	incl count
	jmp next
disk:	movw $1, base + packet + 2 - start
	mov $base + packet - start, %si
	mov $0x80, %dl
	int $0x13
	jc fail
	ret
fail:	movl $1, failed
1:	hlt
	jmp 1b
packet:	.word 16, 1, buffer, 0
sector:	.quad 0
	.org 510
	.word 0xaa55
