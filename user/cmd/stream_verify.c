/* SPDX-License-Identifier: BSD-2-Clause */
/* stream verify */
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "cmd/cli.h"
#include "ops/stream/stream.h"
#include "sys/io/file.h"

static void report_intact(struct cli *c, const char *path, const struct stream *s, json_t *item)
{
	const struct xbd_stream_header *h = &s->header;
	const char *from = uuid_zero(&h->from) ? "" : h->from_name;

	cli_print(c, "%s: intact: snapshot %s, %s%s, %s%s\n", path, h->name,
		  *from ? "changes since " : "full", from, SIZE_TEXT(s->bytes),
		  h->keys.magic ? ", encrypted" : "");
	if (h->start)
		cli_note("%s only resumes a receive at offset %" PRIu64
			 ": it is no backup by itself",
			 path, (uint64_t)h->start);
	PACK_INTO(item, "{s:s, s:s, s:s, s:s?, s:I, s:I, s:I, s:b}", "snapshot", h->name, "id",
		  UUID_TEXT(&h->snapshot), "from", from, "from_id",
		  *from ? UUID_TEXT(&h->from) : NULL, "size", (json_int_t)h->size, "offset",
		  (json_int_t)h->start, "bytes", (json_int_t)s->bytes, "encrypted",
		  h->keys.magic != 0);
}

static int verify_file(struct cli *c, const char *path, json_t *list)
{
	int fd = strcmp(path, "-") ? open(path, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
	struct stream s = {0};
	int err = fd < 0 ? FILE_FAIL(c->cluster.why, -errno, "open", "the stream")
			 : stream_verify(&c->cluster, fd, &s);
	json_t *item = json_pack("{s:o?, s:b}", "file", json_string(path), "intact", !err);
	bool is_damaged = !s.has_ended && (err == -EBADMSG || err == -ENODATA);

	if (fd > STDIN_FILENO)
		close(fd);
	if (err) {
		cli_error(c, err, "%s: %s%s", path, c->cluster.why,
			  is_damaged ? "; it cannot be restored: send the snapshot again" : "");
		json_object_update(item, c->error);
	} else {
		report_intact(c, path, &s, item);
	}
	json_array_append_new(list, item);
	return err;
}

int cmd_stream_verify(struct cli *c)
{
	int status = CMD_OK;
	json_t *list;

	if (!c->line.nargs && isatty(STDIN_FILENO))
		return cli_usage(c, "name a file that \"xbd send\" has written, or use a pipe");
	list = json_array();
	for (unsigned i = 0; i < (c->line.nargs ?: 1); i++)
		if (verify_file(c, c->line.arg[i] ?: "-", list))
			status = CMD_FAILED;
	return cli_pack(c, "{s:o}", "streams", list) ?: status;
}
