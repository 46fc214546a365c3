/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/json_input.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>

#include "base/minmax.h"

struct counter {
	size_t bytes, values;
	bool in_string, is_escaped;
};

/* Each value but the outermost follows a comma or an opening bracket. */
static void count(struct counter *c, const char *text, size_t len)
{
	c->bytes += len;
	for (const char *at = text; at < text + len; at++) {
		if (c->is_escaped)
			c->is_escaped = false;
		else if (*at == '"')
			c->in_string = !c->in_string;
		else if (c->in_string)
			c->is_escaped = *at == '\\';
		else
			c->values += *at == ',' || *at == '[' || *at == '{';
	}
}

struct stream {
	FILE *f;
	struct json_limit limit;
	struct counter seen;
	int err;
};

static size_t read_piece(void *buf, size_t size, void *stream)
{
	struct stream *s = stream;
	size_t len = fread(buf, 1, size, s->f);
	const char *mark = s->seen.bytes ? NULL : s->limit.mark;

	if (ferror(s->f))
		s->err = errno ? -errno : -EIO;
	if (mark && !memmem(buf, len, mark, strlen(mark))) {
		s->limit.bytes = min_u64(s->limit.bytes, JSON_SMALL_BYTES);
		s->limit.values = min_u64(s->limit.values, JSON_SMALL_VALUES);
	}
	count(&s->seen, buf, len);
	if (s->seen.bytes > s->limit.bytes || s->seen.values > s->limit.values)
		s->err = -EFBIG;
	return s->err ? (size_t)-1 : len;
}

int json_read_stream(FILE *f, struct json_limit limit, size_t flags, json_t **out)
{
	struct stream s = {f, limit};
	json_auto_t *o = json_load_callback(read_piece, &s, flags, NULL);

	*out = s.err ? NULL : json_incref(o);
	if (s.err)
		return s.err;
	return o ? 0 : -EINVAL;
}

json_t *json_read_text(const char *text, size_t values_max, size_t flags)
{
	struct counter seen = {0};

	count(&seen, text, strlen(text));
	return seen.values > values_max ? NULL : json_loadb(text, seen.bytes, flags, NULL);
}
