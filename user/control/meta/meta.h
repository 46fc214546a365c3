/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The cluster's metadata: which nodes there are, which volumes, and on which stores their shards
 * lie. Few, small records, read at start of an export and changed by the command line only: see
 * write.h. Blocking calls.
 *
 * Errors: negative errno or -XBD_ENOTFOUND, -XBD_EEXISTS, -XBD_ESTALE, -XBD_ECORRUPT, -XBD_EFORMAT;
 * -EROFS from a place whose records move to another (copy.h).
 * meta_why() has one line about the last error, with the record's place in it.
 */
#ifndef XBD_META_H
#define XBD_META_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/rate_limits.h"
#include "sys/config/config.h"
#include "sys/config/text.h"
#include "sys/config/uuid.h"

#define META_WHY_MAX 512
#define META_FORMAT  1

#define META_EUNREACHABLE (-EHOSTUNREACH) /* no server serves the records; nothing was changed */
#define META_EUNSURE	  (-EINPROGRESS)  /* a put or delete may have been done, or be done yet */

struct etcd_members;
struct meta;

struct meta_cluster {
	uint64_t version; /* of the record; 0 = not stored yet */
	struct xbd_uuid uuid;
	uint32_t next_shard; /* shard ids below this were given out */
};

struct meta_node {
	uint64_t version;
	char name[XBD_NAME_MAX + 1];
	char addr[XBD_ADDR_TEXT]; /* with port, as text_addr_format() writes it */
	char more[XBD_MORE_TEXT]; /* further addresses: networks.h. meta_node_put leaves them */
	bool drops_more; /* not stored: node_add removes them; else an empty `more` keeps them */
	struct xbd_uuid store;
	bool witness;
	uint64_t blocks; /* capacity when it was added: weight in placement */
	/* Where it is: copies of data are kept on different machines, racks and zones. */
	uint64_t machine; /* as the node says; 0 = not known */
	char host[XBD_NAME_MAX + 1], rack[XBD_NAME_MAX + 1], zone[XBD_NAME_MAX + 1]; /* "" = none */
	char class[XBD_NAME_MAX + 1]; /* of its disk, such as "ssd"; "" = none */
	bool drained;		      /* it gets no new data */
};

struct meta_member {
	char node[XBD_NAME_MAX + 1];
	struct xbd_uuid store;
};

/* A shard's members by replica slot. A slot that is not used has a member without a name: walk over
 * them by META_MEMBERS. */
struct meta_shard {
	uint32_t id;
	struct meta_member member[XBD_REPLICAS_MAX];
	/* Slots (bits) of a move that is under way: joining ones are no members yet, and shall take
	 * the place of as many leaving ones, which are. */
	uint8_t joining, leaving;
};

#define META_MEMBERS(s, i)                                                                         \
	for (uint32_t i = 0; i < XBD_REPLICAS_MAX; i++)                                            \
		if ((s)->member[i].node[0])

#define META_STANDBYS_MAX 16u

/* Hosts to which a volume follows its clients, in the order in which they take over. */
struct meta_standbys {
	uint32_t n;
	char host[META_STANDBYS_MAX][XBD_NAME_MAX + 1];
};

#define META_SCHEDULES_MAX 4u
#define META_EVERY_MAX_S   (366u * 86400)
#define META_RETAIN_ALL	   4095u /* the most that a record may have */

/* A snapshot is due at each multiple of every_s since 1970; the newest `retain` of them stay. */
struct meta_schedule {
	uint32_t every_s, retain;
	uint64_t since; /* seconds since 1970: when it was set */
	struct xbd_uuid
		group; /* the volumes that share it are snapshotted at one instant; zero = none */
};

struct meta_schedules {
	uint32_t n;
	struct meta_schedule at[META_SCHEDULES_MAX];
};

/* The snapshot that a clone has pinned. It only caches the books. */
struct meta_origin {
	struct xbd_uuid volume; /* zero = none */
	struct xbd_uuid id;	/* of the snapshot */
	char snapshot[XBD_NAME_MAX + 1];
	bool is_deleted; /* not stored: see ancestry_mark_deleted */
};

struct meta_volume {
	uint64_t version;
	char name[XBD_NAME_MAX + 1];
	struct xbd_uuid uuid;
	uint64_t gen;	       /* generation: random, + 1 whenever disks are declared lost */
	uint64_t size;	       /* bytes */
	uint32_t shard_blocks; /* blocks per shard, all but the last */
	uint32_t replicas;
	uint8_t mode;	    /* XBD_MODE_* */
	uint8_t min_copies; /* in-sync mode: as in struct xbd_record; 0 = not said */
	bool thin;	    /* may be larger than the stores that it lies on */
	bool has_book;	    /* proto/book.h */
	bool encrypted;	    /* implies has_book */
	uint32_t table_no;
	uint64_t created; /* seconds since 1970 */
	uint32_t since;	  /* not stored: the numbers of new shards were used before, see wire.h */
	struct meta_member witness;   /* node[0] == 0: none */
	char class[XBD_NAME_MAX + 1]; /* of the nodes that hold it; "" = any */
	struct meta_standbys standbys;
	struct rate_limits limits;
	struct meta_schedules schedules;
	struct meta_origin origin;
	/* Not stored: the name under which it was read, if that record has fields of a later
	 * version. A put takes them from there, also after `name` was changed. */
	char unknown_in[XBD_NAME_MAX + 1];
	uint32_t nshards;
	struct meta_shard *shards; /* owned by the struct: meta_volume_free */
};

struct meta_options {
	const struct conf_etcd
		*etcd;	 /* borrowed; NULL = no settings: only a directory can be opened */
	bool this_place; /* not the one that its records have moved to; it can be changed all the
			    same */
	bool create;	 /* make the directory if it does not exist */
	unsigned lock_ttl_s; /* 0 = META_LOCK_TTL_S */
	const int *stop_fd;  /* waiting for a server ends by -ECANCELED when it is readable; NULL =
				none */
	const char
		*run_dir;  /* borrowed: where processes share a login to etcd; NULL = they do not */
	bool follows_meta; /* for backends: the location is the setting `meta`, and changes with it
			    */
};

#define META_RELOAD_MS 1000 /* how often a running process reads the settings below again */

bool meta_names_etcd(const char *location);
/* Reads the credentials and source_meta from e->source again. True if source_meta has changed. */
bool meta_reload_settings(struct conf_etcd *e);
/* The etcd that the settings name now in place of `location`, from which they began; else that. */
const char *meta_update_location(const char *location, struct conf_etcd *e);

/* location: "/path", "file:/path" or "etcd:URL,URL". why: META_WHY_MAX. */
int meta_open_with(struct meta **out, const char *location, const struct meta_options *o, char *why,
		   size_t why_size);
void meta_close(struct meta *m);
const char *meta_why(const struct meta *m);
/* Are the records with a server, which tells of changes? */
bool meta_is_remote(const struct meta *m);
/* Have the records moved to another place since they were opened? */
bool meta_has_moved(struct meta *m);
/* How the server of the metadata is; all zero for a directory, or if it does not tell. */
struct meta_server {
	char alarm[32];	      /* the name of one that is raised */
	uint64_t size, quota; /* of its database, bytes */
};
void meta_check_server(struct meta *m, struct meta_server *out);
/* As etcd_members_list. A directory has none. */
int meta_list_members(struct meta *m, unsigned timeout_ms, struct etcd_members *out);
/* For meta_list_members alone: it needs no quorum. NULL = the records are with no such server. */
struct meta *meta_open_server(const char *location, const struct meta_options *o);
/* Where the records were found, after any moves. */
const char *meta_location(const struct meta *m);
/* What may have happened since the last call of meta_watch. */
#define META_CHANGED 1 /* records have changed: read them again */
#define META_RELAYED 2 /* a command has a request for some export: see relay.h */
/*
 * Returns these bits, or an error. Where meta_is_remote, this waits for one of them for up to
 * wait_ms; a directory is opened anew, as another one may have taken its name, and the answer is
 * META_CHANGED at once.
 */
int meta_watch(struct meta *m, unsigned wait_ms);

/*
 * The text of a key, for free(). A missing key is no error: *text is NULL and *version is 0 then,
 * and after an error.
 */
int meta_get_optional(struct meta *m, const char *key, char **text, uint64_t *version);

/* -XBD_ENOTFOUND before the first meta_cluster_put. */
int meta_cluster_get(struct meta *m, struct meta_cluster *c);
/* Give out `count` shard ids that were never used: *first. Retries by itself; -ENOSPC at the end of
 * the id space. Makes the cluster record, with a random UUID, if there is none. */
int meta_shard_ids(struct meta *m, uint32_t count, uint32_t *first);
/* Never give out the numbers up to this one: stores have them, whatever the records say. */
int meta_shard_ids_skip(struct meta *m, uint32_t highest);
/* When there are none left: `count` numbers of shards that no volume has any more, taken in turn.
 * Their stores have to be told that they are used again. -ENOSPC. */
int meta_shard_ids_again(struct meta *m, uint32_t count, uint32_t *ids);
/* 1 = that has been done in this cluster, 0 = never, or an error. */
int meta_shard_ids_are_reused(struct meta *m);

int meta_node_get(struct meta *m, const char *name, struct meta_node *n);
/* All of them, sorted by name; the caller frees *out by free(). A damaged record fails the call. */
int meta_node_list(struct meta *m, struct meta_node **out, size_t *count);

/* The caller calls meta_volume_free on success. */
int meta_volume_get(struct meta *m, const char *name, struct meta_volume *v);
/* The place of a host among the standbys; -1 = it is not named. */
int meta_standby_find(const struct meta_standbys *s, const char *host);
/* Also in their order. */
bool meta_standbys_equal(const struct meta_standbys *a, const struct meta_standbys *b);
/* Differs if the size, the generation, the members or the standbys do. Never 0. */
uint32_t meta_volume_digest(const struct meta_volume *v);
/* Only the version of its record, which is cheaper. */
int meta_volume_version(struct meta *m, const char *name, uint64_t *version);
/* Sorted by name; free by meta_volume_list_free. */
int meta_volume_list(struct meta *m, struct meta_volume **out, size_t *count);
void meta_volume_list_free(struct meta_volume *list, size_t count);
void meta_volume_free(struct meta_volume *v);

/* Replaces `name` by the one that this volume has now. False = unchanged, or not known. */
bool meta_follow_rename(struct meta *m, const struct xbd_uuid *volume, char name[XBD_NAME_MAX + 1]);

bool meta_is_clone(const struct meta_volume *v);
/* A deleted volume whose snapshots are pinned stays, under a name of this form. */
void meta_hidden_name(const struct meta_volume *v, char name[XBD_NAME_MAX + 1]);
bool meta_is_hidden(const struct meta_volume *v);

/* "joining" or "leaving"; NULL for a member that does not move. */
const char *meta_move_text(const struct meta_shard *s, uint32_t slot);
/* Blocks of shard `index` (the last one may be shorter). */
uint32_t meta_shard_blocks(const struct meta_volume *v, uint32_t index);
/*
 * The first membership record of shard `index`: what CREATE sends and an export starts from. It
 * names the members that count now: leaving ones still do, joining ones not yet.
 */
void meta_shard_record(const struct meta_volume *v, uint32_t index, struct xbd_record *rec);

#endif
