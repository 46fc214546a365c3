/* SPDX-License-Identifier: BSD-2-Clause */
/* CreateVolume. A repeated call repeats every step, and so completes an interrupted one. */
#include "base/sector.h"
#include "platform/csi/methods.h"
#include "platform/csi/parameters.h"
#include "platform/csi/volumes.h"

#define NUMBER_TEXT 24

struct creation {
	struct call *c;
	const Csi__Create *request;
	struct parameters p;
	struct name name;
	struct name parent, snapshot; /* "" = an empty volume */
	bool is_from_volume;	      /* the snapshot is temporary */
	json_t *existing;
};

static int parse_source(struct creation *n)
{
	const Csi__Source *source = n->request->volume_content_source;

	if (!source)
		return GRPC_OK;
	if (!source->snapshot == !source->volume)
		return FAIL(n->c, GRPC_INVALID_ARGUMENT,
			    "the source must be a snapshot or a volume");
	if (source->snapshot)
		return name_split(source->snapshot->id, &n->parent, &n->snapshot)
			       ? GRPC_OK
			       : FAIL(n->c, GRPC_NOT_FOUND, "no snapshot \"%s\"",
				      source->snapshot->id);
	if (!name_is_valid(source->volume->id))
		return FAIL(n->c, GRPC_NOT_FOUND, "no volume \"%s\"", source->volume->id);
	snprintf(n->parent.text, sizeof(n->parent.text), "%s", source->volume->id);
	n->snapshot = name_clone_source(n->name.text);
	n->is_from_volume = true;
	return GRPC_OK;
}

static bool has_same_origin(const struct creation *n)
{
	const json_t *origin = json_object_get(n->existing, "origin");
	const char *parent = get_text(origin, "volume");

	return !strcmp(get_text(origin, "snapshot"), n->snapshot.text) &&
	       (!strcmp(parent, n->parent.text) ||
		!strncmp(parent, "deleted-", strlen("deleted-")));
}

static bool has_other_sector_size(const struct creation *n, const json_t *volume)
{
	return n->p.sector_size &&
	       n->p.sector_size != (get_number(volume, "sector_size") ?: SECTOR_LARGE);
}

/* The property in which the existing volume differs from the request, or NULL. */
static const char *find_conflict(const struct creation *n)
{
	const json_t *v = n->existing, *limits = json_object_get(v, "limits");
	uint64_t iops = (uint64_t)get_number(limits, "iops");
	uint64_t bandwidth = (uint64_t)get_number(limits, "bandwidth");
	uint64_t replicas = n->p.replicas ?: *n->parent.text ? 0 : DEFAULT_REPLICAS;

	if (n->p.class &&
	    !class_equal(*get_text(v, "class") ? get_text(v, "class") : "none", n->p.class))
		return "class";
	if (!range_contains(n->request->capacity_range, get_number(v, "size")))
		return "size";
	if (!has_same_origin(n))
		return "source";
	if (replicas && replicas != (uint64_t)get_number(v, "replicas"))
		return "number of replicas";
	if (n->p.mode && strcmp(n->p.mode, get_text(v, "mode")))
		return "mode";
	if (n->p.is_encrypted != get_flag(v, "encrypted"))
		return "encryption";
	if (has_other_sector_size(n, v))
		return "sector size";
	if (!*n->parent.text && n->p.is_thin != get_flag(v, "thin"))
		return "provisioning";
	/* A volume has no limits until the last step. */
	if ((iops || bandwidth) && (iops != n->p.max_iops || bandwidth != n->p.max_bandwidth))
		return "rate limit";
	return NULL;
}

static int check_existing(struct creation *n)
{
	int code = volume_get(n->c, n->name.text, &n->existing);
	const char *conflict = code ? NULL : find_conflict(n);

	if (conflict)
		return FAIL(n->c, GRPC_ALREADY_EXISTS, "volume %s exists with another %s",
			    n->name.text, conflict);
	return code == GRPC_NOT_FOUND ? GRPC_OK : code;
}

/* Runs `command` with the options that new volumes and clones share. least: 0 = no clone. */
static int run_creation(struct creation *n, int64_t least, const char *const *command)
{
	char size_text[NUMBER_TEXT + 1], replicas[NUMBER_TEXT];
	const char *words[WORDS_MAX] = {NULL}, **at = words;
	int64_t size = get_number(n->existing, "size");
	int code = GRPC_OK;

	if (!size)
		code = least ? range_choose(n->c, n->request->capacity_range, least, &size)
			     : range_choose_new(n->c, n->request, &size);
	if (code)
		return code;
	while (*command)
		*at++ = *command++;
	snprintf(size_text, sizeof(size_text), "%lldB", (long long)size);
	snprintf(replicas, sizeof(replicas), "%u", (unsigned)n->p.replicas);
	*at++ = "--size";
	*at++ = size_text;
	if (n->p.replicas) {
		*at++ = "--replicas";
		*at++ = replicas;
	}
	if (n->p.witness) {
		*at++ = "--witness";
		*at++ = n->p.witness;
	}
	if (n->p.class) {
		*at++ = "--class";
		*at++ = n->p.class;
	}
	if (n->p.mode) {
		*at++ = "--mode";
		*at++ = n->p.mode;
	}
	if (!*n->parent.text)
		*at++ = n->p.sector_size == SECTOR_SMALL ? "--sector-size=512"
							 : "--sector-size=4096";
	if (n->p.is_thin && !*n->parent.text)
		*at = "--thin";
	if (!n->p.is_thin && *n->parent.text)
		*at = "--reserve";
	code = run_xbd(n->c, NULL, words);
	return code == GRPC_ALREADY_EXISTS && n->existing ? GRPC_OK : code;
}

static int create_empty(struct creation *n)
{
	char key[sizeof(n->name) + sizeof("@new")], path[PATH_MAX];
	int code;

	if (!n->p.is_encrypted)
		return run_creation(n, 0, WORDS("volume", "create", n->name.text));
	/* Not the volume's name: this host's export may be using that file. */
	snprintf(key, sizeof(key), "%s@new", n->name.text);
	key_path(n->c, key, path);
	code = key_store(n->c, n->request->secrets, n->request->n_secrets, key)
		       ?: run_creation(n, 0,
				       WORDS("volume", "create", n->name.text, "--encrypt",
					     "--volume-key", path));
	key_remove(n->c, key);
	return code;
}

static int clone_snapshot(struct creation *n)
{
	char id[SNAPSHOT_ID_MAX];
	json_t *parent, *list = NULL, *snapshot;
	int code = volume_get(n->c, n->parent.text, &parent);

	if (!code && get_flag(parent, "encrypted") != n->p.is_encrypted)
		return FAIL(n->c, GRPC_INVALID_ARGUMENT,
			    "parameter encrypted: must be %s, as for the source",
			    n->p.is_encrypted ? "false" : "true");
	if (!code && has_other_sector_size(n, parent))
		return FAIL(n->c, GRPC_INVALID_ARGUMENT,
			    "parameter sectorSize: must be as for the source");
	snprintf(id, sizeof(id), "%s@%s", n->parent.text, n->snapshot.text);
	if (!code && n->is_from_volume && !n->existing)
		code = snapshot_take(n->c, n->parent.text, id);
	if (!code || code == GRPC_ALREADY_EXISTS)
		code = snapshots_get(n->c, n->parent.text, &list);
	if (code)
		return code;
	snapshot = snapshots_find(list, n->snapshot.text);
	if (!snapshot)
		return FAIL(n->c, GRPC_NOT_FOUND, "no snapshot %s", id);
	return run_creation(n, get_number(snapshot, "size"),
			    WORDS("volume", "clone", id, n->name.text,
				  volume_owner_option(n->c, n->parent.text)));
}

static int create_clone(struct creation *n)
{
	struct call cleanup = {.settings = n->c->settings};
	int code = clone_snapshot(n);
	json_t *clone;

	if (code == GRPC_NOT_FOUND && n->existing)
		return GRPC_OK; /* the source was deleted after an earlier call */
	if (!n->is_from_volume)
		return code;
	if (!code)
		return snapshot_remove(n->c, n->parent.text, n->snapshot.text);
	/* If the clone exists, it may be unfinished, and the next call needs the snapshot. */
	if (volume_get(&cleanup, n->name.text, &clone) == GRPC_NOT_FOUND)
		(void)snapshot_remove(&cleanup, n->parent.text, n->snapshot.text);
	return code;
}

static int set_limits(struct creation *n)
{
	char iops[NUMBER_TEXT], bandwidth[NUMBER_TEXT];

	if (!n->p.max_iops && !n->p.max_bandwidth)
		return GRPC_OK;
	snprintf(iops, sizeof(iops), "%llu", (unsigned long long)n->p.max_iops);
	snprintf(bandwidth, sizeof(bandwidth), "%llu", (unsigned long long)n->p.max_bandwidth);
	return run_xbd(n->c, NULL,
		       WORDS("volume", "set", n->name.text, "--max-iops", iops, "--max-bandwidth",
			     bandwidth));
}

/* Those of a VolumeAttributesClass prevail. */
static int parse_parameters(struct creation *n)
{
	const Csi__Create *r = n->request;
	int code = parameters_parse(n->c, r->parameters, r->n_parameters, &n->p);
	uint64_t replicas = n->p.replicas;

	if (code)
		return code;
	code = parameters_add_mutable(n->c, r->mutable_parameters, r->n_mutable_parameters, &n->p);
	if (n->p.replicas != replicas && n->p.replicas != 2)
		n->p.witness = NULL;
	return code;
}

static int check_request(struct creation *n)
{
	const Csi__Create *r = n->request;
	struct call *c = n->c;
	int64_t size;

	return REQUIRE(c, *r->name, "name")
		       ?: REQUIRE(c, r->n_volume_capabilities, "volume_capabilities")
		       ?: capabilities_check(c, r->volume_capabilities, r->n_volume_capabilities)
		       ?: parse_parameters(n)
		       ?: range_choose(c, r->capacity_range, 0, &size);
}

int controller_create(struct call *c)
{
	const Csi__Create *r = c->request;
	struct creation n = {.c = c, .request = r, .name = name_map(r->name)};
	Csi__VolumeReply reply = CSI__VOLUME_REPLY__INIT;
	Csi__Volume volume = CSI__VOLUME__INIT;
	int code = check_request(&n) ?: parse_source(&n);
	json_t *info = NULL;

	code = code ?: call_lock(c, "controller", n.name.text) ?: run_await_slot(c);
	code = code ?: check_existing(&n);
	code = code ?: r->volume_content_source ? create_clone(&n) : create_empty(&n);
	code = code ?: set_limits(&n) ?: volume_get(c, n.name.text, &info);
	if (code)
		return code;
	volume.volume_id = n.name.text;
	volume.capacity_bytes = get_number(info, "size");
	volume.topology = host_topology();
	volume.content_source = r->volume_content_source;
	reply.volume = &volume;
	return call_reply(c, &reply.base);
}
