/* SPDX-License-Identifier: BSD-2-Clause */
/* Where the changes of apply.h are noted: for the operator, and in the record. */
#include <limits.h>
#include <stdarg.h>

#include "base/error.h"
#include "ops/host/apply.h"
#include "sys/io/file.h"

void apply_report(struct apply *a, const char *fmt, ...)
{
	char line[PATH_MAX + 8];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	a->tell(a->ctx, line);
}

int apply_save_record(struct apply *a, const char *dir, const json_t *record)
{
	int err = a->dry_run ? 0 : record_save(dir, record);

	return err ? SET_WHY(a->why, file_error(err), "cannot write %s/" RECORD_FILE ": %s", dir,
			     xbd_strerror(err))
		   : 0;
}
