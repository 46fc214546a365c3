/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Shared by the files behind record_watch.h:
 *
 *   record_watch    the loop's side
 *   record_thread   waits for changes, and sets the pace
 *   record_read     reads the records of volumes and nodes, and saves the last copies
 *   relay           requests of commands on other hosts
 *   boot_watch      replies of a mirror's other site
 */
#ifndef XBD_VOLUME_RECORD_SHARED_H
#define XBD_VOLUME_RECORD_SHARED_H

#include <pthread.h>

#include "control/meta/relay.h"
#include "volume/record_watch.h"

#define RECORD_REST_MS	  60000u /* between two reads for an idle volume */
#define RECORD_STANDBY_MS 20000u /* between two checks of etcd's member for a standby */

struct watched_node {
	struct volume_node node; /* as last read */
	bool is_changed;	 /* ... and the loop does not know it yet */
};

/* The thread frees it once it is in record_thread.watches. */
struct record_watch {
	struct record_thread *thread;
	struct record_watch_ops ops;
	struct xbd_uuid uuid;
	struct volume *vol; /* the loop's */
	uint32_t digest;    /* atomic */

	/* Under the mutex. */
	struct list_node link, news_link;
	bool is_adopted, has_stopped, rests, stands_by, is_woken;
	bool has_read; /* the first attempt to read the nodes has ended */
	struct watched_node *nodes;
	uint32_t nnodes;
	struct volume_plan *grown; /* that the loop does not know yet */
	bool numbers_reused;	   /* ... with it */
	struct rate_limits limits;
	bool limits_changed, has_book;
	struct meta_relayed asked; /* its request waits for the loop */
	int64_t asked_ms;
	struct meta_relayed answered; /* `answer` waits for the thread */
	json_t *answer;
	struct watched_boot {
		struct xbd_uuid mirror;
		unsigned serial; /* tells the polls apart; 0 = none */
		struct boot_news news;
	} boot;

	/* The thread's. */
	char name[XBD_NAME_MAX +
		  1];	    /* in etcd it follows renames, as other hosts use the new one */
	uint32_t ncompared; /* nodes that it had before this round */
	bool is_due;	    /* its record in a directory should be read */
	int64_t read_ms;
	char *text;	    /* of its record in etcd; NULL = missing or damaged */
	uint64_t version;   /* of its record; 0 = it must be read */
	bool is_pending;    /* the loop has not been given all that the record says */
	bool is_misnamed;   /* no record, or another volume's, has that name in etcd */
	bool is_copy_stale; /* the last copy */
	uint64_t size;	    /* that the loop has been given */
	bool has_looked;    /* for relayed requests */
	json_int_t seen_id; /* of the last one */
	uint64_t seen_version;
	struct watched_boot polled; /* `boot` before this round */
};

/* The last of its two users frees it: the thread may hang until long after the loop has ended. */
struct record_thread {
	struct xbd_conf conf;
	int news_fd;	/* wakes the loop */
	int wake_fd;	/* ends the thread's wait for changes */
	int stop_fd;	/* ends its requests */
	unsigned users; /* atomic */

	/* The loop's. */
	struct loop *loop;
	struct loop_request *poll;
	pthread_t id;
	unsigned boot_serial;

	pthread_mutex_t mutex;
	struct list joining;   /* watches that the thread has not adopted */
	struct list news;      /* those that have something for the loop */
	unsigned active;       /* those that are not idle */
	struct meta_node *all; /* nodes of the whole cluster; only the thread changes them */
	size_t nall;
	bool is_failing, has_ended;
	bool is_calm; /* at the start of this round, no owner was in use */

	/* The thread's. */
	struct list watches;
	struct meta *meta;   /* NULL = not open */
	struct meta *common; /* the part of the last copies that all have; NULL = none is saved */
	int64_t relayed_ms;  /* when the last request came */
	int64_t boot_ms;     /* when the next poll is due; 0 = nobody polls */
	unsigned boot_polls;
};

#define FOR_WATCHES(w, t) LIST_FOR_EACH (struct record_watch, w, &(t)->watches, link)

/* After another error, the next record may still be readable. */
static inline bool record_is_outage(int err)
{
	return err == META_EUNREACHABLE || err == -ECANCELED;
}

/* With the mutex: the loop should look at this watch. */
void record_watch_post(struct record_watch *w);
/* Once it is in no list of news. */
void record_watch_free(struct record_watch *w);
void record_thread_release(struct record_thread *t);
/* As meta_list_versions, for the names of all watches. */
int record_list_versions(struct record_thread *t, const char *kind, json_t **versions);

/* record_thread.c */
void *record_thread_run(void *thread);

/* record_read.c */
int record_read_changes(struct record_thread *t);
/* Takes the nodes from a last copy, if the metadata has never been read. */
void record_read_copy(struct record_thread *t);
/* Saves some of those that are stale. Returns whether more are. */
bool record_save_copies(struct record_thread *t);

/* relay.c */
int relay_read_requests(struct record_thread *t);
/* In the loop. Takes the request. */
void relay_answer(struct record_watch *w, struct meta_relayed *asked, int64_t asked_ms);
int relay_write_answers(struct record_thread *t);

/* boot_watch.c */
/* Sets boot_ms, after the watches' `polled`. */
void boot_watch_plan(struct record_thread *t, bool is_wanted, bool has_new);
/* If that is due. m: NULL = the metadata cannot be read now. */
void boot_watch_poll(struct record_thread *t, struct meta *m);

#endif
