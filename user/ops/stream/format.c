/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/stream/format.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/guard.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "sys/config/text.h"

#define HEADER sizeof(struct xbd_stream_header)
#define RECORD sizeof(struct xbd_stream_record)

int stream_init(struct stream *s)
{
	*s = (struct stream){.sum = EVP_MD_CTX_new(), .copy = EVP_MD_CTX_new()};
	if (s->sum && s->copy && EVP_DigestInit_ex(s->sum, EVP_sha256(), NULL))
		return 0;
	return SET_WHY(s->why, -ENOMEM, "OpenSSL cannot set up SHA-256");
}

void stream_free(struct stream *s)
{
	EVP_MD_CTX_free(s->sum);
	EVP_MD_CTX_free(s->copy);
	s->sum = s->copy = NULL;
}

/* Adds an element to the sum, and then the `check` bytes of the result that follow the element. */
static int add_to_sum(struct stream *s, const uint8_t *element, size_t len, size_t check,
		      uint8_t sum[XBD_STREAM_SUM])
{
	if (EVP_DigestUpdate(s->sum, element, len) && EVP_MD_CTX_copy_ex(s->copy, s->sum) &&
	    EVP_DigestFinal_ex(s->copy, sum, NULL) && EVP_DigestUpdate(s->sum, sum, check))
		return 0;
	return SET_WHY(s->why, -EIO, "OpenSSL cannot compute SHA-256");
}

static uint32_t compute_crc(const struct xbd_stream_record *r)
{
	return crc32c(0, (const uint8_t *)r + sizeof(r->crc), RECORD - sizeof(r->crc));
}

static size_t check_len(uint32_t type)
{
	return type == XBD_STREAM_END ? XBD_STREAM_SUM : XBD_STREAM_CHECK;
}

static bool is_valid_run(const struct stream *s, const struct stream_run *run)
{
	uint64_t size = s->header.size;

	if (run->type == XBD_STREAM_END)
		return run->offset == size && !run->len;
	if (run->type == XBD_STREAM_DATA ? run->len > XBD_STREAM_DATA_MAX
					 : run->type != XBD_STREAM_ZERO)
		return false;
	return run->len && !((run->offset | run->len) % XBD_BLOCK_SIZE) &&
	       run->offset >= s->offset && run->offset < size && run->len <= size - run->offset;
}

static int append_check(struct stream *s, uint8_t *element, size_t len, size_t check)
{
	uint8_t sum[XBD_STREAM_SUM];
	int err = add_to_sum(s, element, len, check, sum);

	if (err)
		return err;
	memcpy(element + len, sum, check);
	s->bytes += len + check;
	return (int)(len + check);
}

int stream_write_header(struct stream *s, const struct xbd_stream_header *h, uint8_t *out)
{
	s->header = *h;
	memcpy(s->header.magic, XBD_STREAM_MAGIC, sizeof(h->magic));
	s->header.version = XBD_STREAM_VERSION;
	s->offset = h->start;
	memcpy(out, &s->header, HEADER);
	return append_check(s, out, HEADER, XBD_STREAM_CHECK);
}

static int write_record(struct stream *s, const struct stream_run *run, uint8_t *out)
{
	struct xbd_stream_record r = {.type = run->type, .offset = run->offset, .len = run->len};
	size_t data = run->type == XBD_STREAM_DATA ? run->len : 0;

	r.crc = compute_crc(&r);
	memcpy(out, &r, RECORD);
	if (data)
		memcpy(out + RECORD, run->data, data);
	return append_check(s, out, RECORD + data, check_len(run->type));
}

int stream_flush(struct stream *s, uint8_t *out)
{
	int len = s->zeroes.type ? write_record(s, &s->zeroes, out) : 0;

	s->zeroes.type = 0;
	return len;
}

int stream_write_run(struct stream *s, const struct stream_run *run, uint8_t *out)
{
	struct stream_run *zeroes = &s->zeroes;
	int before, len;

	XBD_ASSERT(!s->has_ended && is_valid_run(s, run));
	s->offset = run->offset + run->len;
	if (zeroes->type == run->type && zeroes->offset + zeroes->len == run->offset) {
		zeroes->len += run->len;
		return 0;
	}
	before = stream_flush(s, out);
	if (before < 0 || run->type == XBD_STREAM_ZERO) {
		*zeroes = *run;
		return before;
	}
	s->has_ended = run->type == XBD_STREAM_END;
	len = write_record(s, run, out + before);
	return len < 0 ? len : before + len;
}

int stream_write_end(struct stream *s, uint8_t *out)
{
	const struct stream_run end = {.type = XBD_STREAM_END, .offset = s->header.size};

	return stream_write_run(s, &end, out);
}

static int fail_damaged(struct stream *s, const char *what)
{
	return SET_WHY(s->why, -EBADMSG, "the stream is damaged at byte %" PRIu64 ": %s", s->bytes,
		       what);
}

static int verify_check(struct stream *s, const uint8_t *element, size_t len, size_t check)
{
	uint8_t sum[XBD_STREAM_SUM];
	int err = add_to_sum(s, element, len, check, sum);

	if (!err && GUARD(STREAM_SUM, memcmp(element + len, sum, check)))
		return fail_damaged(s, "the SHA-256 does not match");
	return err;
}

static bool is_name(const char name[64])
{
	return memchr(name, 0, 64) && !text_name(name, "name", NULL, 0);
}

static bool is_valid_header(const struct xbd_stream_header *h)
{
	static const struct xbd_book_keys none;

	if (uuid_zero(&h->snapshot) || uuid_equal(&h->snapshot, &h->from) || !is_name(h->name))
		return false;
	if (uuid_zero(&h->from) ? h->from_name[0] != 0 || h->full.padding > 7
				: !is_name(h->from_name))
		return false;
	if (h->keys.magic ? !h->keys.nslots || h->keys.nslots > XBD_KEY_SLOTS
			  : memcmp(&h->keys, &none, sizeof(none)) != 0)
		return false;
	return h->size && h->size <= INT64_MAX && h->start <= h->size &&
	       !((h->size | h->start) % XBD_BLOCK_SIZE);
}

static int parse_header(struct stream *s, const uint8_t *in, size_t len)
{
	struct xbd_stream_header *h = &s->header;
	int err;

	if (memcmp(in, XBD_STREAM_MAGIC, min_u64(len, sizeof(h->magic))))
		return SET_WHY(s->why, -XBD_EFORMAT, "the input is not a stream of \"xbd send\"");
	memcpy(h, in, min_u64(len, HEADER));
	if (len >= offsetof(struct xbd_stream_header, flags) && h->version != XBD_STREAM_VERSION)
		return SET_WHY(s->why, -XBD_EFORMAT,
			       "the stream has format version %u, and this host reads version %u: "
			       "upgrade this host",
			       h->version, XBD_STREAM_VERSION);
	if (len < HEADER + XBD_STREAM_CHECK)
		return 0;
	err = verify_check(s, in, HEADER, XBD_STREAM_CHECK);
	if (err)
		return err;
	if (h->flags || (h->keys.magic && h->keys.magic != XBD_BOOK_KEYS_MAGIC))
		return SET_WHY(s->why, -XBD_EFORMAT,
			       "the stream uses features of a newer version: upgrade this host");
	if (!is_valid_header(h))
		return fail_damaged(s, "the header is invalid");
	s->offset = h->start;
	return HEADER + XBD_STREAM_CHECK;
}

static int parse_record(struct stream *s, const uint8_t *in, size_t len, struct stream_run *run)
{
	struct xbd_stream_record r;
	size_t body;
	int err;

	if (len < RECORD)
		return 0;
	memcpy(&r, in, RECORD);
	if (r.crc != compute_crc(&r))
		return fail_damaged(s, "the checksum of a record does not match");
	*run = (struct stream_run){r.type, r.offset, r.len, in + RECORD};
	if (!is_valid_run(s, run))
		return fail_damaged(s, "a record is invalid or out of order");
	body = RECORD + (r.type == XBD_STREAM_DATA ? r.len : 0);
	if (len < body + check_len(r.type))
		return 0;
	err = verify_check(s, in, body, check_len(r.type));
	if (err)
		return err;
	s->offset = r.offset + r.len;
	s->has_ended = r.type == XBD_STREAM_END;
	return (int)(body + check_len(r.type));
}

int stream_parse(struct stream *s, const uint8_t *in, size_t len, struct stream_run *run)
{
	int taken;

	*run = (struct stream_run){0};
	if (!len)
		return 0;
	if (s->has_ended)
		return SET_WHY(s->why, -EBADMSG,
			       "the input continues after the end of the stream at byte %" PRIu64
			       ": receive one stream at a time",
			       s->bytes);
	taken = s->bytes ? parse_record(s, in, len, run) : parse_header(s, in, len);
	if (taken > 0)
		s->bytes += (uint64_t)taken;
	return taken;
}

int stream_parse_eof(struct stream *s, size_t left)
{
	if (s->has_ended)
		return 0;
	if (!s->bytes && !left)
		return SET_WHY(s->why, -ENODATA, "the input is empty");
	return SET_WHY(s->why, -ENODATA, "the stream is truncated: it ends after %" PRIu64 " bytes",
		       s->bytes + left);
}
