/* SPDX-License-Identifier: BSD-2-Clause */
/* The queries behind the documents of the status page. They block, each in a thread of its own. */
#ifndef XBD_METRICS_PAGE_QUERY_H
#define XBD_METRICS_PAGE_QUERY_H

#include "control/query/nodes.h"
#include "observe/metrics/http.h"

#define PAGE_OPTIONS_MAX 8u

/* The caller owns both pointers. */
struct page_result {
	struct http_body *body; /* NULL = it has failed ... */
	json_t *error;		/* ... for this reason, a string */
	int64_t cpu_ms;		/* of a child process */
};

/* The output of "xbd --json WORDS OPTIONS". Both lists end with NULL. */
struct page_result page_query_command(const char *const *words, const char *const *options);

/* Starts zeroed, except for `conf`. */
struct page_load {
	const struct xbd_conf *conf;
	struct nodes nodes; /* kept between queries, to spare the metadata */
	int64_t reload_ms;
};

/*
 * The counters for the charts: {"volumes": of this host's exports, "nodes": of all nodes}.
 * The output of "xbd stats" is a hundred times as long, and lacks the nodes of other hosts.
 */
struct page_result page_query_load(struct page_load *l);

/* Releases o. NULL if o is NULL, or out of memory. */
struct http_body *page_dump(json_t *o);

#endif
