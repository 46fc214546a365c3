/* SPDX-License-Identifier: BSD-2-Clause */
#include "control/admin/line.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sys/config/uuid.h"
#include "sys/io/file.h"
#include "sys/io/foreign.h"

#define FILE_BYTES_MAX (1024 + 11 * (size_t)XBD_SHARDS_MAX)

static void read_served(const struct line *l, FILE *f)
{
	struct line_served *s = l->served;

	s->n = 0;
	s->is_partial = fscanf(f, " served %16" SCNx64 " %" SCNu64, &s->id, &s->gen) != 2;
	if (!s->is_partial) {
		while (s->n < XBD_SHARDS_MAX && fscanf(f, "%" SCNu32, &s->epoch[s->n]) == 1)
			s->n++;
	} else if (l->n > 1) {
		s->id = l->id;
		s->epoch[s->n++] = l->epoch[l->n - 1];
	}
}

/* "UUID LINE EPOCH... [served LINE GENERATION EPOCH...]" */
void line_read(struct line *l)
{
	char text[XBD_UUID_TEXT];
	struct xbd_uuid volume;
	char *file = foreign_read(l->path, FILE_BYTES_MAX);
	FILE *f = file ? fmemopen(file, strlen(file), "r") : NULL;
	uint64_t id = 0;

	if (f && fscanf(f, "%36s %16" SCNx64, text, &id) == 2 && !xbd_uuid_parse(text, &volume) &&
	    uuid_equal(&volume, &l->volume)) {
		l->id = id;
		while (l->n < LINE_EPOCHS && fscanf(f, "%" SCNu32, &l->epoch[l->n]) == 1)
			l->n++;
		if (l->served)
			read_served(l, f);
	}
	if (f)
		fclose(f);
	free(file);
}

bool line_read_volume(const char *path, struct xbd_uuid *volume)
{
	char text[XBD_UUID_TEXT], *file = foreign_read(path, FILE_BYTES_MAX);
	bool is_found = file && sscanf(file, "%36s", text) == 1 && !xbd_uuid_parse(text, volume);

	free(file);
	return is_found;
}

int line_write(const struct line *l)
{
	char text[XBD_UUID_TEXT];
	struct new_file f;
	int err = file_begin(&f, AT_FDCWD, l->path, NULL, 0666);

	if (err)
		return err;
	xbd_uuid_text(&l->volume, text);
	fprintf(f.out, "%s %016" PRIx64, text, l->id);
	for (unsigned i = 0; i < l->n; i++)
		fprintf(f.out, " %" PRIu32, l->epoch[i]);
	if (l->served && l->served->n && !l->served->is_partial) {
		fprintf(f.out, " served %016" PRIx64 " %" PRIu64, l->served->id, l->served->gen);
		for (uint32_t i = 0; i < l->served->n; i++)
			fprintf(f.out, " %" PRIu32, l->served->epoch[i]);
	}
	fputc('\n', f.out);
	return file_commit(&f, FILE_NO_SYNC);
}

int line_path(char *buf, size_t size, const char *run_dir, enum line_kind kind, const char *volume)
{
	int n = snprintf(buf, size, "%s/%s-%s.line", run_dir,
			 kind == LINE_EXPORT ? "export" : "program", volume);

	return n < 0 || n >= (int)size ? -ENAMETOOLONG : 0;
}

bool line_has_owned(struct line *l, uint32_t epoch)
{
	if (!l->id)
		line_read(l);
	/* the first one in the list may have been another host's */
	for (unsigned i = 1; i < l->n; i++)
		if (l->epoch[i] == epoch)
			return true;
	return false;
}

int line_own(struct line *l, uint32_t before, uint32_t epoch)
{
	int err = 0;

	if (!l->id)
		line_read(l);
	if (!line_follow(l, before, epoch) || !l->id)
		err = xbd_random(&l->id, sizeof(l->id));
	if (!err)
		err = line_write(l);
	if (err)
		unlink(l->path);
	return err;
}
