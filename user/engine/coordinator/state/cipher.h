/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Encryption at rest. A write's buffer is encrypted once and never holds plain text again, because
 * packets that are still queued may point into it. Blocks of zeroes are flags, and not encrypted.
 */
#ifndef XBD_CO_STATE_CIPHER_H
#define XBD_CO_STATE_CIPHER_H

#include "engine/coordinator/state/state.h"

static inline bool co_cipher_applies(const struct co_op *op)
{
	return op->sh->co->cfg.has_key && !op->req->in_book && op->req->step == REQ_OF_CLIENT;
}

/* Block `idx` of the operation. */
static inline void co_cipher_run(const struct co_op *op, bool encrypt, uint32_t idx,
				 const uint8_t *in, uint8_t *out)
{
	struct co *co = op->sh->co;

	co->effects.crypt(co->ctx, encrypt, (op->req->offset >> XBD_BLOCK_SHIFT) + idx, in, out);
}

static inline void co_cipher_encrypt_write(const struct co_op *op)
{
	struct co_req *req = op->req;

	if (!co_cipher_applies(op) || req->is_encrypted)
		return;
	for (uint32_t i = 0; i < op->count; i++) {
		uint8_t *block = req->buf + (size_t)i * XBD_BLOCK_SIZE;

		co_cipher_run(op, true, i, block, block);
	}
	req->is_encrypted = true;
}

#endif
