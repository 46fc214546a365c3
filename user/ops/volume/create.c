/* SPDX-License-Identifier: BSD-2-Clause */
#include "ops/volume/create.h"

#include "base/guard.h"
#include "base/sector.h"
#include "control/query/ancestry.h"
#include "control/query/identity.h"
#include "control/query/look_up.h"
#include "control/query/revision.h"
#include "engine/core/record.h"
#include "ops/snapshot_limits.h"
#include "ops/volume/class.h"
#include "ops/volume/encryption.h"
#include "ops/volume/intents.h"
#include "ops/volume/leftovers.h"
#include "ops/volume/promise.h"
#include "ops/volume/shards.h"
#include "ops/volume/witness.h"
#include "sys/keys/key_folder.h"

static int put_volume(struct op *op, bool ends_intent)
{
	struct commit c = op_commit(op);

	commit_put_volume(&c, &op->v);
	if (ends_intent)
		commit_clear_intent(&c, INTENT_CREATE, &op->v.uuid);
	return commit_apply(&c);
}

/* Returns err. Without the lock, the intent may have been cleared before the shards existed. */
static int undo_shards(struct op *op, const struct meta_intent *intent, int err)
{
	const struct failure first = cluster_save_failure(op->cl, err);

	if (GUARD(CREATE_UNSURE, err == META_EUNSURE || err == META_EUNREACHABLE))
		return err;
	if (leftovers_undo_create(op)) {
		cluster_note(op->cl, "the new shards are freed later: %s", op->cl->why);
		(void)intent_leave(op->cl, intent);
	}
	return cluster_restore_failure(op->cl, &first);
}

static int check_majority(struct op *op, uint32_t had)
{
	return GUARD(CREATE_MAJORITY, shards_check_create(op, had));
}

/* Creates the planned shards, which follow the first `had`. */
static int add_shards(struct op *op, uint32_t had)
{
	const struct meta_intent intent = intent_for(op, INTENT_CREATE);
	struct meta_intent earlier = {0}; /* of a resize whose leftovers are still to be freed */
	int err = check_majority(op, had);

	if (err || op->v.nshards == had)
		return err ?: put_volume(op, false);
	if (had && (err = cluster_get_intent(op->cl, INTENT_CREATE, &op->v.uuid, &earlier)))
		return err;
	err = plan_numbers(op->cl, &op->nodes, &op->v, had);
	if (err)
		return err;
	err = intent_store(op->cl, &intent);
	err = err ?: GUARD(CREATE_NODES_STAY, node_check_staying(op->cl, &op->nodes, &op->v));
	err = err ?: shards_create(op, had) ?: put_volume(op, !earlier.version);
	if (err)
		return undo_shards(op, &intent, err);
	shards_note_absent(op, had, "is degraded until a node returns");
	if (had <= XBD_BOOK_SHARDS)
		limits_note_size(op->cl, &op->v);
	return 0;
}

static int check_pair_mode(struct op *op, bool has_witness)
{
	if (GUARD(PAIR_HAS_WITNESS,
		  op->v.replicas == 2 && op->v.mode == XBD_MODE_IN_SYNC && !has_witness))
		return cluster_fail(op->cl, -EDOM,
				    "--mode: in-sync with two replicas needs a --witness; without "
				    "one, every write needs both replicas");
	return 0;
}

/* The default depends on where the replicas are. */
static int complete_pair(struct op *op, const struct volume_request *r)
{
	const struct meta_node *n = NULL;
	int err = 0;

	if (op->v.replicas != 2)
		return 0;
	if (op->v.witness.node[0]) {
		witness_note_shared_host(op);
		return 0;
	}
	if (!r->witness && !(r->mode && op->v.mode == XBD_MODE_MAJORITY))
		err = witness_choose(op, &n);
	if (n) {
		op->v.witness = node_member(n);
		meta_witness_keep_mode(&op->v);
	}
	return err ?: check_pair_mode(op, n);
}

static int choose_witness(struct op *op, const struct volume_request *r)
{
	const char *witness = request_names_witness(r) ? r->witness : op->v.witness.node;
	const struct meta_node *n = NULL;
	int err = *witness ? witness_find(op, witness, &n) : 0;

	if (err)
		return err;
	if (n)
		op->v.witness = node_member(n);
	return 0;
}

/* Wrong options are named before a lack of nodes or space. */
static int place_volume(struct op *op, const struct volume_request *r)
{
	bool has_witness = false;
	int err;

	for (size_t i = 0; i < op->nodes.n; i++)
		has_witness |= op->nodes.node[i].witness;
	err = check_pair_mode(op, has_witness) ?: class_choose(op->cl, &op->nodes, r, &op->v);
	return err ?: plan_shards(op->cl, &op->nodes, &op->v, r->nodes) ?: complete_pair(op, r);
}

int create_register_nodes(struct op *op, const struct volume_request *r)
{
	bool has_new = false;
	int err = r->register_nodes ? r->register_nodes(op->cl, r, &op->v, &has_new) : 0;

	return err || !has_new ? err : op_query(op) ?: revision_check(op->cl, &op->nodes);
}

int create_locked(struct op *op, const struct volume_request *r)
{
	int err = choose_witness(op, r);

	if (err)
		return err;
	nodes_adopt(op->cl, &op->nodes);
	err = promise_lock(op->cl, &op->v) ?: place_volume(op, r) ?: add_shards(op, 0);
	promise_unlock(op->cl);
	return err;
}

static bool lacks_keys(struct op *op)
{
	return op->v.encrypted && encryption_lacks_keys(op->cl, &op->nodes, &op->v) == 1;
}

static bool lists_node(const struct nodes *nodes, const char *list, const char *name)
{
	const struct meta_node *n = nodes_find(nodes, name);
	char item[XBD_ADDR_TEXT], address[XBD_ADDR_TEXT];

	while (list_next(&list, item, sizeof(item)))
		if (!strcmp(item, name) ||
		    (n && nodes_parse_address(item, address) && node_has_address(n, address)))
			return true;
	return false;
}

static bool lies_on(const struct op *op, const char *list)
{
	for (uint32_t i = 0; i < op->v.nshards; i++)
		META_MEMBERS (&op->v.shards[i], k)
			if (!lists_node(&op->nodes, list, op->v.shards[i].member[k].node))
				return false;
	return true;
}

/* The option that contradicts the existing volume; NULL = none. An omitted one admits any value. */
static const char *find_difference(const struct op *op, const struct volume_request *r,
				   const struct meta_volume *want)
{
	const struct meta_volume *v = &op->v;

	if (v->size != want->size || padding_of(&v->uuid) != padding_of(&want->uuid))
		return "size";
	if (v->replicas != want->replicas)
		return "replicas";
	if (v->encrypted != want->encrypted)
		return "encrypt";
	if (r->sector_size && r->sector_size != (sector_size_of(&v->uuid) ?: SECTOR_LARGE))
		return "sector-size";
	if (r->shard_size && v->shard_blocks != want->shard_blocks)
		return "shard-size";
	if (r->thin && !v->thin)
		return "thin";
	if (r->mode && v->mode != want->mode)
		return "mode";
	if (r->min_copies && v->min_copies != want->min_copies)
		return "min-copies";
	if (r->witness && strcmp(*v->witness.node ? v->witness.node : WITNESS_DECLINED, r->witness))
		return "witness";
	if (r->class && !class_equal(*v->class ? v->class : CLASS_NONE, r->class))
		return "class";
	if (r->standbys && v->standbys.n && !meta_standbys_equal(&v->standbys, r->standbys))
		return "standbys";
	return r->nodes && !lies_on(op, r->nodes) ? "nodes" : NULL;
}

static int check_options(struct op *op, const struct volume_request *r,
			 const struct meta_volume *want)
{
	const char *option = find_difference(op, r, want);

	if (!option)
		return 0;
	return cluster_fail(
		op->cl, -XBD_EEXISTS,
		"volume %s already exists, and differs in --%s: see \"xbd volume info %s\"",
		op->v.name, option, op->v.name);
}

int create_check_placement(struct op *op, struct volume_request r)
{
	AUTO(meta_volume) want = {0};

	r.size = size_without_padding(&op->v.uuid, op->v.size);
	r.replicas = r.replicas ?: op->v.replicas;
	r.encrypted = op->v.encrypted;
	r.sector_size = 0;
	r.thin = false; /* a reservation is more than that asks for */
	return request_describe(op->cl, &r, NULL, &want) ?: check_options(op, &r, &want);
}

/* An acknowledged write is on so many replicas that one of them must reply. */
static bool is_known_empty(const struct copies *c, uint32_t shard)
{
	uint32_t unknown = 0, keys = !shard && c->v->encrypted;
	struct xbd_record rec;

	META_MEMBERS (&c->v->shards[shard], k) {
		const struct copy *copy = &c->of[shard][k];

		if (copy->used > keys)
			return false;
		unknown += !copy->here || !copy->held || !copy->counted || copy->is_joining;
	}
	meta_shard_record(c->v, shard, &rec);
	return unknown < rec_least_acks(&rec);
}

/* Without encryption, only a snapshot or a stream gives a volume a book. */
static int check_unwritten(struct op *op)
{
	AUTO(copies) c = {0};
	int err = copies_ask(&c, op->cl, &op->nodes, &op->v);
	bool is_empty = op->v.has_book == op->v.encrypted;

	for (uint32_t i = 0; !err && is_empty && i < op->v.nshards; i++)
		is_empty = is_known_empty(&c, i);
	if (err || is_empty)
		return err;
	return cluster_fail(op->cl, -XBD_EEXISTS,
			    "volume %s already exists, and may have data: choose another name, or "
			    "add --if-missing to keep it",
			    op->v.name);
}

/* op->v becomes the existing volume, if an interrupted command with this request has left it. */
static int check_name(struct op *op, const struct volume_request *r)
{
	const struct meta_volume want = op->v, *v = &op->v;
	int err = op_read(op, r->name, NULL);

	if (err)
		return err == -XBD_ENOTFOUND ? 0 : err;
	if (meta_is_clone(v) || r->for_stream ||
	    GUARD(CREATE_NEW_NAME, !(r->may_exist || lacks_keys(op))))
		return cluster_fail(op->cl, -XBD_EEXISTS, "volume %s already exists", v->name);
	err = check_options(op, r, &want);
	if (!err && !r->may_have_data)
		err = GUARD(CREATE_KEEPS_ONLY_EMPTY, check_unwritten(op));
	if (err)
		return err;
	cluster_note(op->cl, "keeping the existing volume %s", v->name);
	return 0;
}

/* A missing key stays empty. One for a plain volume would keep that from being exported. */
static int load_key(struct cluster *cl, const struct meta_volume *v, struct wrapping_key *key)
{
	const struct key_source source = encryption_key_source(cl, v);

	key->len = 0;
	if (v->encrypted && key_folder_lacks(&source))
		return 0;
	if (v->encrypted)
		return wrapping_key_load(key, &source, cl->why, sizeof(cl->why));
	if (wrapping_key_has_file(&source))
		return cluster_fail(cl, -EINVAL,
				    "volume %s has a key in %s: add --encrypt, or rename that "
				    "file, which another volume may need",
				    v->name, source.path);
	return 0;
}

/* Only now, so that a refused command leaves no file. */
static int make_key(struct op *op, struct wrapping_key *key)
{
	const struct key_source source = encryption_key_source(op->cl, &op->v);
	const int err = key_folder_generate(key, &source, op->cl->why, sizeof(op->cl->why));

	if (!err)
		cluster_note(op->cl,
			     "created the key %s: copy it to the other hosts, and to a safe place "
			     "outside the cluster; without it, the data is lost",
			     key->origin);
	return err;
}

static int store_key(struct op *op, struct wrapping_key *key)
{
	int err = (key->len ? 0 : make_key(op, key)) ?: encryption_init(&op->owner, &op->v, key);

	op->cl->has_changed = true;
	if (!err)
		return 0;
	return cluster_fail(op->cl, err, "volume %s has no key yet; repeat the command: %s",
			    op->v.name, op->cl->why);
}

/* No lock covers a name: of two commands, the first to write the record gets it. */
static int create_once(struct op *op, const struct volume_request *r)
{
	struct wrapping_key key;
	int err = check_name(op, r);
	bool exists = op->v.version;

	if (!err && !r->for_stream) /* a key command may take longer than a lock lasts */
		err = load_key(op->cl, &op->v, &key);
	err = err ?: create_register_nodes(op, r) ?: op_lock(op, CLAIM_EDIT);
	if (!err)
		err = exists ? intent_check_none(op, INTENT_DELETE) : create_locked(op, r);
	if (!err && op->v.encrypted && !r->for_stream && (!exists || lacks_keys(op))) {
		if (exists && !key.len) /* a false key would have the name of the real one */
			err = encryption_check_quorum(op->cl, &op->nodes, &op->v);
		err = err ?: store_key(op, &key);
	}
	wrapping_key_wipe(&key);
	op_unlock(op);
	op->cl->has_changed |= !err && !exists;
	return err ?: exists;
}

/* If a concurrent command has taken the name, the next try compares that volume. */
static bool should_retry(const struct op *op, const struct volume_request *r, int err)
{
	return (err == -EAGAIN || (err == -XBD_EEXISTS && r->may_exist)) && op->v.nshards &&
	       !op->v.version;
}

int volume_create(struct cluster *cl, const struct volume_request *r, struct meta_volume *out)
{
	struct op op;
	int res;

	op_init(&op, cl, 0);
	res = request_describe(cl, r, NULL, &op.v) ?: cluster_open(cl, true);
	if (!res)
		pending_settle(cl, NULL);
	res = res ?: op_query(&op);
	res = res ?: GUARD(CREATE_CURRENT, revision_check(cl, &op.nodes));
	res = res ?: create_once(&op, r);
	for (int i = 1; should_retry(&op, r, res) && i < CREATE_TRIES; i++)
		res = request_describe(cl, r, NULL, &op.v) ?: create_once(&op, r);
	*out = op.v;
	out->shards = NULL;
	return op_end(&op, res);
}

int volume_check_create(struct cluster *cl, const struct volume_request *r,
			const struct meta_volume *v, struct nodes *nodes)
{
	struct op op;
	int err;

	XBD_ASSERT(!v->shards);
	op_init(&op, cl, 0);
	op.v = *v;
	op.nodes = *nodes;
	*nodes = (struct nodes){0};
	err = nodes_ask(cl, &op.nodes) ?: choose_witness(&op, r);
	err = err ?: place_volume(&op, r) ?: check_majority(&op, 0);
	return op_end(&op, err);
}

/* New shards avoid the nodes whose disks were declared lost, like drained ones. */
static int avoid_lost(struct op *op)
{
	AUTO(copies) c = {0};
	int err = copies_ask(&c, op->cl, &op->nodes, &op->v);

	for (uint32_t i = 0; !err && i < op->v.nshards; i++)
		META_MEMBERS (&op->v.shards[i], k) {
			const struct meta_node *n = nodes_find(&op->nodes, node_in(&op->v, i, k));

			if (n && copies_is_lost(&c, i, k))
				op->nodes.node[n - op->nodes.node].drained = true;
		}
	return err;
}

int volume_grow(struct op *op, struct volume_growth *g)
{
	struct meta_volume *v = &op->v;
	uint64_t size = g->relative ? v->size + g->size : g->size;
	int err = GUARD(GROW_VISIBLE, ancestry_check_visible(op->cl, v));

	err = err ?: intent_check_none(op, INTENT_RENAME);
	g->old_size = v->size;
	if (err || size == v->size)
		return err;
	if (size > INT64_MAX)
		return cluster_fail(op->cl, -EFBIG, "volume %s would be larger than 8 EiB",
				    v->name);
	if (GUARD(NO_SHRINKING, size < v->size))
		return cluster_fail(op->cl, -EINVAL,
				    "volume %s has a size of %s and cannot shrink: the data at its "
				    "end would be lost",
				    v->name, SIZE_TEXT(v->size));
	/* by an old record, empty shards would take the place of those added since */
	err = GUARD(GROW_RECORD_CURRENT, volume_check_record(op->cl, &op->nodes, v->name));
	err = err ?: avoid_lost(op);
	if (err)
		return err;
	for (int tries = 1;; tries++) {
		uint32_t had = v->nshards;

		if ((err = limits_check_growth(op, size, g->ends_snapshots)))
			return err;
		v->size = size;
		v->thin |= g->thin;
		err = class_check_room(op->cl, &op->nodes, v) ?: promise_lock(op->cl, v);
		err = err ?: plan_shards(op->cl, &op->nodes, v, NULL) ?: add_shards(op, had);
		promise_unlock(op->cl);
		if ((err != -XBD_ESTALE && err != -EAGAIN) || tries == CREATE_TRIES ||
		    op_read(op, v->name, &v->uuid) || v->size != g->old_size)
			return err;
	}
}
