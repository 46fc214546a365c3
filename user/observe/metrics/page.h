/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The status page: the files of page/, and the JSON documents that they draw.
 *
 *   /state.json   for each document its age, its interval and its last error
 *   /NAME.json    the newest copy of a document
 *   /history.json the copies of load.json of the last five minutes
 *
 * A request for the state starts a thread for each document that is due. So no request waits, all
 * browsers together cause the queries of one, and without a browser only the load is sampled. The
 * metrics are made from the same copy of the status.
 */
#ifndef XBD_METRICS_PAGE_H
#define XBD_METRICS_PAGE_H

#include "sys/config/config.h"
#include "observe/metrics/http.h"
#include "observe/metrics/metrics.h"

struct page;

/* options: for the xbd commands that it runs, ended by NULL. Borrows both. NULL = out of memory. */
struct page *page_open(const struct xbd_conf *conf, const char *const *options);
void page_close(struct page *p);

/* Samples the load if that is due. Returns when to call it again. Never blocks. */
int64_t page_tick(struct page *p);

bool page_has(const char *path);
/* Never blocks. The caller releases the answer's `shared`. */
struct http_answer page_answer(struct page *p, const char *path);

/* For the metrics: starts "xbd status" if that is due. Never blocks. */
void page_refresh_status(struct page *p);
/* Waits for that, up to wait_ms after its start. The caller releases `status`. */
struct status_copy page_get_status(struct page *p, unsigned wait_ms);

/* When a query that was due at `began_ms` may run again: costly and slow ones run less often. */
int64_t page_next_query_ms(unsigned every_ms, int64_t began_ms, int64_t ended_ms, int64_t cpu_ms);

/* The files of page/, ended by a NULL path. */
extern const struct page_file {
	const char *path, *type, *text;
} page_files[];

#endif
