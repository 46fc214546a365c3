/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Turns the messages of the state machines into packets, and packets into messages. Pure: the
 * daemons, the simulator, the tests and the fuzzers use the same code.
 *
 * A state machine says what to send in a struct xbd_send: one message, or a whole operation with up
 * to 128 KiB of data. codec_begin() cuts it into packets for one fragment size. Received packets
 * are checked (proto/check.h, tag, body checksum) and handed to the state machines as struct
 * xbd_msg.
 *
 * Beside this file: lease_list.h has many leases in one message, record.h the questions that are
 * asked of a membership record, rules.h the safety rules of the protocol.
 */
#ifndef XBD_CODEC_H
#define XBD_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/core/fragments.h"
#include "engine/core/tags.h"
#include "proto/check.h"

/* What to send. All pointers are borrowed until the send callback returns. */
struct xbd_send {
	uint8_t type, flags, sender, status;
	uint16_t count; /* blocks, or elements in body */
	uint32_t shard, block;
	uint64_t ver, ver2, commit, stamp;
	const void *body;     /* control body, or count * XBD_BLOCK_SIZE bytes of data, or NULL */
	uint32_t body_len;    /* bytes */
	const uint32_t *crc;  /* data: checksum of each block, seeded; NULL otherwise */
	const uint64_t *vers; /* DATA: version of each block (goes into ver2); NULL otherwise */
	const struct xbd_units *skip; /* data: units the receiver has already; NULL = send all */
	/* The body does not change until the message is answered or given up. So it need not be
	 * copied when it is sent at the end of the turn. */
	bool body_stays;
	/* WRITE: the operation is relayed, and its stamp is marked (proto/relay.h). If `commit`
	 * names a head, the packets must fit all receivers, but go only to the node `via`. */
	bool relayed;
	uint8_t via;
};

/* A received datagram. A long fragment may lie in two buffers. */
struct xbd_packet {
	const uint8_t *bytes;
	const uint8_t *rest; /* the second buffer; NULL = none */
	const void *source;  /* the transport's; equal only for packets of one sender */
	uint32_t len;
	uint32_t first; /* with `rest`: the length of `bytes` */
};

/* What was received. `body` points into the packet: valid during the step call only. */
struct xbd_msg {
	struct xbd_hdr h;
	const uint8_t *body;
	uint32_t body_len;
	uint32_t from; /* the transport's handle of the sender's address */
	/* A fragment may have arrived in two pieces: `first` bytes are at body, the others here.
	 * NULL = all are at body. */
	const uint8_t *rest;
	uint32_t first;
	/* The next `more` fragments of the operation are in run[1], run[2] and so on: see run.h. */
	uint32_t more;
	const struct xbd_packet *run;
};

struct xbd_keyring {
	struct xbd_key key[XBD_KEYS];	/* key 0 is all zeroes */
	uint32_t fingerprint[XBD_KEYS]; /* to compare keys without showing them */
	uint8_t seal[XBD_KEYS][16];	/* makes the keys of sessions: sys/keys/seal.h */
	uint32_t live;			/* bit i: key i is accepted; bit 0 = the public key */
	uint8_t use;			/* id of the key to sign with */
};

/* The public keyring: integrity only. */
void codec_keyring_public(struct xbd_keyring *kr);

#define CODEC_ACKS_APART 3u /* at most so many acks leave in headers of their own */

/* The signed packets of one message. All have bodies of `len` bytes, which are borrowed. */
struct codec_iter {
	uint32_t nfrag, len;
	uint32_t next; /* for codec_next() */
	uint32_t crc;  /* of its last packet: goes into the seal, if there is one */
	const void *header[XBD_OP_UNITS];
	const uint8_t *body[XBD_OP_UNITS];
	uint32_t crcs[XBD_OP_UNITS];
	struct xbd_hdr headers[XBD_OP_UNITS];
};

/* Encodes all packets. frag_len: 1024, 1368, 2048 or 4096. */
void codec_begin(struct codec_iter *it, const struct xbd_send *s, const struct xbd_keyring *kr,
		 uint32_t frag_len);
/*
 * The next packet: a signed header in *h, its body (borrowed from s) in *body, *len bytes, to be
 * sealed if xbd_seal_len(h). False when there is none.
 */
bool codec_next(struct codec_iter *it, struct xbd_hdr *h, const uint8_t **body, uint32_t *len);

/*
 * Checks one datagram and fills *m. Returns XBD_V_ACCEPTED or the verdict that refuses it. Every
 * check is made, whether or not XDP has made it before. A sealed body is left as it is: seal_open()
 * in sys/keys/seal.h checks it and makes it readable.
 */
int codec_decode(struct xbd_msg *m, const void *pkt, size_t len, const struct xbd_keyring *kr,
		 enum xbd_side side);

/*
 * Checks the tags of up to 64 datagrams of at least 64 bytes, faster than one by one. Bit i of the
 * result: pkt[i] has the right tag of a live key. A zero bit tells nothing.
 */
uint64_t codec_check_tags(const void *const *pkt, unsigned count, const struct xbd_keyring *kr);
/* codec_decode(). tag_checked: the bit that codec_check_tags() gave for this datagram. */
int codec_decode_checked(struct xbd_msg *m, const void *pkt, size_t len,
			 const struct xbd_keyring *kr, enum xbd_side side, bool tag_checked);

/* Copies the body of a message, which may lie in two pieces, to one place. */
void codec_copy_body(void *to, const struct xbd_msg *m);

/* Fragment size for a path MTU (sealed IPv6 assumed) that any peer takes: 1024, 2048 or 4096. */
uint32_t codec_frag_len(uint32_t mtu);
/* Does a fragment of XBD_FRAG_THIRD bytes fit? At 1500 it does, unless it is sealed and IPv6. */
bool codec_thirds_fit(uint32_t mtu, bool ipv4, bool sealed);

#endif
