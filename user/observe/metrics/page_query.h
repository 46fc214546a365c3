/* SPDX-License-Identifier: BSD-2-Clause */
/* The queries behind the documents of the status page. They block, each in a thread of its own. */
#ifndef XBD_METRICS_PAGE_QUERY_H
#define XBD_METRICS_PAGE_QUERY_H

#include "control/query/nodes.h"
#include "observe/metrics/http.h"
#include "observe/peers/peers.h"

#define PAGE_OPTIONS_MAX 8u

/* The caller owns both pointers. */
struct page_result {
	struct http_body *body; /* NULL = it has failed ... */
	json_t *error;		/* ... for this reason, a string */
	int64_t cpu_ms;		/* of a child process */
};

/* The output of "xbd --json WORDS OPTIONS". Both lists end with NULL. */
struct page_result page_query_command(const char *const *words, const char *const *options);

/* Starts zeroed. */
struct page_load {
	struct peers peers; /* the metrics servers of the other hosts */
	json_t *remote;	    /* the counters of their volumes */
	json_t *rates;	    /* see volume_rates.h */
	struct nodes nodes; /* kept between queries, to spare the metadata */
	int64_t reload_ms, sync_ms, share_ms;
};

void page_load_open(struct page_load *l, const struct xbd_conf *conf);
void page_load_close(struct page_load *l);
/* Sends the counters of this host's volumes to the other hosts, and appends theirs to the list. */
void page_share_volumes(struct page_load *l, json_t *volumes);

/*
 * The counters for the charts: {"volumes": of all exports, "nodes": of all nodes}.
 * The output of "xbd stats" is a hundred times as long, and lacks the nodes of other hosts.
 */
struct page_result page_query_load(struct page_load *l);

#define PAGE_HISTORY_MS	 300000
#define PAGE_SAMPLES_MAX 160u

/* The results of page_query_load() of the last minutes, oldest first. Starts zeroed. */
struct page_history {
	struct page_sample {
		struct http_body *body;
		int64_t at_ms;
	} at[PAGE_SAMPLES_MAX];
	size_t n;
};

/* Takes a reference of its own. */
void page_history_add(struct page_history *h, struct http_body *body, int64_t now_ms);
/* [{"age_ms", "data"}]; NULL = out of memory. */
struct http_body *page_history_dump(const struct page_history *h, int64_t now_ms);
void page_history_free(struct page_history *h);

/* Releases o. NULL if o is NULL, or out of memory. */
struct http_body *page_dump(json_t *o);

#endif
