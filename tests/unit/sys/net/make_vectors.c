/* SPDX-License-Identifier: BSD-2-Clause */
/* Writes proto/vectors/packets.txt to standard output. Its format is described in vectors.h. */
#include "vector_builder.h"

#include "proto/relay.h"

/* ---- packets a correct peer sends: every type ---- */

static void good_operations(void)
{
	struct xbd_send s = with_data(XBD_T_WRITE, 1);

	good(&s, 1024, 0, "first of four fragments of a write of one block");
	good(&s, 1024, 3, "last of four fragments of a write of one block");
	good(&s, 1368, 1, "second third of a write of one block");
	good(&s, 1368, 2, "last third of a write of one block");
	good(&s, 2048, 1, "second half of a write of one block");
	good(&s, 4096, 0, "a write of one block in one packet");
	s.flags = XBD_F_RETRY;
	good(&s, 4096, 0, "a write sent again");
	s = with_data(XBD_T_WRITE, XBD_OP_BLOCKS);
	good(&s, 1024, 127, "last fragment of the longest write");
	s = message(XBD_T_WRITE);
	s.flags = XBD_F_ZERO;
	s.count = XBD_RANGE_BLOCKS;
	good(&s, 1024, 0, "the longest write of zeroes");
	s.flags = XBD_F_TRIM;
	s.block = XBD_SHARD_BLOCKS_MAX - XBD_RANGE_BLOCKS;
	good(&s, 1024, 0, "a trim that ends where the largest shard ends");
	s = message(XBD_T_READ);
	s.count = XBD_OP_BLOCKS;
	good(&s, 1024, 0, "the longest read");
	s = with_data(XBD_T_DATA, 2);
	good(&s, 1368, 3, "first third of the second block of data read");
	good(&s, 2048, 2, "third of four fragments of data read");
	s = message(XBD_T_DATA);
	s.count = 1;
	s.flags = XBD_F_BAD;
	good(&s, 1024, 0, "a block that fails its checksum");
	s.flags = 0;
	s.status = XBD_S_NOTSYNCED;
	good(&s, 1024, 0, "a read refused");
	s = with_data(XBD_T_REPAIR, 1);
	good(&s, 1024, 2, "third of four fragments of a repair");
	s = message(XBD_T_REPAIRED);
	s.status = XBD_S_CONFLICT;
	good(&s, 1024, 0, "a repair refused");
}

static void good_relay(void)
{
	struct xbd_send s = with_data(XBD_T_WRITE, 1);

	s.commit = xbd_relay_make(1, 0x5);
	good(&s, 4096, 0, "a write that slot 1 forwards to slots 0 and 2");
	s = message(XBD_T_PEER);
	s.block = 2;
	s.count = XBD_PORT;
	memcpy(&s.commit, (uint8_t[8]){0, 0, 0xff, 0xff, 192, 0, 2, 1}, sizeof(s.commit));
	good(&s, 1024, 0, "slot 2 is at 192.0.2.1:7117");
}

static void good_copies(void)
{
	static const struct xbd_copy copy = {
		.target = {.addr = {[10] = 0xff, 0xff, 192, 0, 2, 3},
			   .port = 0xcd1b,
			   .frag_len = 1024,
			   .slot = 2},
		.block = {{XBD_VER(EPOCH, 5), 0}, {XBD_VER(EPOCH, 9), XBD_VER(EPOCH, 2)}}};
	struct xbd_send s = with_body(XBD_T_COPY, &copy, XBD_COPY_LEN(2));

	s.count = 2;
	s.commit = 0x11;
	good(&s, 1024, 0, "two blocks to send to 192.0.2.3, port 7117");
	s = message(XBD_T_COPY_R);
	s.flags = XBD_F_BAD;
	s.commit = 0x10;
	good(&s, 1024, 0, "one of them is damaged");
	s = with_data(XBD_T_REPAIR, 1);
	s.flags = XBD_F_COPIED | XBD_F_MORE;
	good(&s, 1024, 0, "a repair that is not the last of its run");
	s = message(XBD_T_REPAIRED);
	s.commit = 0x11;
	good(&s, 1024, 0, "two repairs done");
}

static void good_metadata(void)
{
	struct xbd_send s = message(XBD_T_BOOK);

	s.block = XBD_BOOK_BLOCKS - 1;
	s.count = XBD_BOOK_LIST;
	good(&s, 1024, 0, "the request for the versions of the book's last region");
	s = with_body(XBD_T_BOOK_R, zeroes, XBD_BOOK_PART);
	good(&s, 1024, 0, "a part of the book");
	s = message(XBD_T_BOOK_R);
	s.status = XBD_S_NOTSYNCED;
	good(&s, 1024, 0, "a read of the book refused");
	s = with_data(XBD_T_WRITE, 1);
	s.block = XBD_BLOCKS_END - 1;
	good(&s, 1024, 0, "a write of the book's last block");
	s = with_body(XBD_T_REVISION, zeroes, sizeof(struct xbd_revision));
	good(&s, 1024, 0, "a revision of the metadata");
	s = with_body(XBD_T_REVISION_R, zeroes, sizeof(struct xbd_revision));
	s.status = XBD_S_BUSY;
	good(&s, 1024, 0, "a revision that is not durable yet");
}

static void good_history(void)
{
	static const struct xbd_cut cuts[] = {{XBD_VER(3, 1 << 20), 7, XBD_CUT_F_WHOLE},
					      {XBD_VER(3, 2 << 20), 0, 0}};
	static const struct {
		uint8_t type, count, commit;
		const char *text;
	} plain[] = {
		{XBD_T_CUT, 0, XBD_CUT_SEAL, "a cut is sealed"},
		{XBD_T_CUT_R, 0, 0, "the cut has changed"},
		{XBD_T_CUTS, 0, 0, "the request for the cuts of a shard"},
		{XBD_T_VIEW, 0, 9, "the request for a ticket"},
		{XBD_T_VIEW_R, 0, 9, "a ticket"},
		{XBD_T_PEEK, XBD_OP_BLOCKS, 9, "the longest read of a view"},
		{XBD_T_PEEK_LIST, XBD_REGION_BLOCKS, 9, "the request for the versions in a view"},
		{XBD_T_PEEK_REGIONS, 0, 9, "the request for changed regions, with a ticket"},
	};
	struct xbd_send s;

	for (size_t i = 0; i < sizeof(plain) / sizeof(*plain); i++) {
		s = message(plain[i].type);
		s.block = 0;
		s.count = plain[i].count;
		s.ver2 = cuts[0].ver;
		s.commit = plain[i].commit;
		good(&s, 1024, 0, plain[i].text);
	}
	s = with_body(XBD_T_CUTS_R, cuts, sizeof(cuts));
	s.count = 2;
	good(&s, 1024, 0, "two cuts, of which the first is whole");
	s = with_data(XBD_T_KEEP, 1);
	good(&s, 1024, 1, "second of four fragments of a block of a view");
	s = message(XBD_T_KEEP);
	s.count = 1;
	s.flags = XBD_F_BAD;
	good(&s, 1024, 0, "a block of a view without any good copy");
}

static void good_acks(void)
{
	static const struct xbd_units units = {{0x0f, 0}};
	static struct xbd_ack acks[XBD_ACKS_MAX];
	struct xbd_send s = message(XBD_T_ACK);

	s.flags = XBD_F_VOTER;
	s.count = 1;
	good(&s, 1024, 0, "an ack");
	s.body = acks;
	s.body_len = sizeof(acks);
	good(&s, 1024, 0, "an ack with the most further acks");
	s.flags = XBD_F_PARTIAL;
	s.body = &units;
	s.body_len = sizeof(units);
	good(&s, 1024, 0, "what has arrived of an operation");
}

static void good_levels(void)
{
	struct xbd_send s = with_body(XBD_T_PROMISE, zeroes, sizeof(struct xbd_promise));

	s.commit = XBD_LEVEL << XBD_LEVEL_SHIFT | XBD_KNOWS_BOOKS;
	good(&s, 1024, 0, "the request for a promise, with the owner's release level");
	s = with_body(XBD_T_PROMISED, zeroes, sizeof(struct xbd_state));
	s.ver2 = XBD_LEVEL << XBD_LEVEL_SHIFT | XBD_PROMISED_FEATURES;
	good(&s, 1024, 0, "a promise with the node's features and release level");
}

static void good_control(void)
{
	static const struct xbd_promise promise = {.owner = {{1, 2, 3}}, .slot = 2};
	static const struct xbd_state state = {.store = {{4, 5, 6}}, .boot = 9, .prom = EPOCH};
	static const struct xbd_record record = {.bal = EPOCH, .epoch = EPOCH, .n = 3, .w = 2};
	static const struct xbd_accept accept = {
		.rec = {.bal = EPOCH, .epoch = EPOCH, .n = 3, .w = 2},
		.seen = {{.uuid8 = 1, .boot = XBD_BOOT(2, 3)}}};
	static const struct xbd_join join = {.anc = 2, .nlin = 1, .lin = {2}};
	static const struct xbd_sync sync = {.nlin = 1, .lin = {2}, .store = {{4, 5, 6}}};
	static const struct xbd_info info = {.boot = 9, .blocks = 1000, .name = "n1"};
	static const struct xbd_keys keys = {
		.fingerprint = {0, 0x1a2b3c4d}, .known = 3, .heard = 2};
	static const struct xbd_list_entry list[XBD_REGION_BLOCKS] = {{.ver = 1, .crc = 2}};
	static const uint32_t regions[XBD_REGIONS_MAX] = {1, 2, 3};
	const struct {
		uint8_t type;
		const void *body;
		uint32_t len;
		const char *name;
	} all[] = {
		{XBD_T_STALE, NULL, 0, "the news that a newer epoch is promised"},
		{XBD_T_PROMISE, &promise, sizeof(promise), "the question for a promise"},
		{XBD_T_PROMISED, &state, sizeof(state), "a promise"},
		{XBD_T_REGIONS, NULL, 0, "the question which regions changed"},
		{XBD_T_LIST, NULL, 0, "the question for a region's versions"},
		{XBD_T_LIST_R, list, sizeof(list), "a region's versions"},
		{XBD_T_JOIN, &join, sizeof(join), "a join"},
		{XBD_T_JOINED, NULL, 0, "the answer to a join"},
		{XBD_T_SYNC, &sync, sizeof(sync), "a sync"},
		{XBD_T_SYNCED, NULL, 0, "the answer to a sync"},
		{XBD_T_ACCEPT, &accept, sizeof(accept), "a membership record to accept"},
		{XBD_T_ACCEPTED, NULL, 0, "a record accepted"},
		{XBD_T_LEASE, NULL, 0, "the question for a lease"},
		{XBD_T_LEASED, NULL, 0, "a lease"},
		{XBD_T_RELEASE, NULL, 0, "a lease given up"},
		{XBD_T_RELEASED, NULL, 0, "the answer to a lease given up"},
		{XBD_T_CREATE, &record, sizeof(record), "a shard to create"},
		{XBD_T_CREATED, NULL, 0, "a shard created"},
		{XBD_T_RETIRE, NULL, 0, "a shard to drop"},
		{XBD_T_RETIRED, NULL, 0, "a shard dropped"},
		{XBD_T_INFO, NULL, 0, "the question who a store is"},
		{XBD_T_INFO_R, &info, sizeof(info), "who a store is"},
		{XBD_T_KEYS, NULL, 0, "the question which keys are known"},
		{XBD_T_KEYS_R, &keys, sizeof(keys), "keys by their fingerprints"},
		{XBD_T_PING, NULL, 0, "the question whether a daemon runs"},
		{XBD_T_PONG, NULL, 0, "how long ago a daemon ran"},
		{XBD_T_STATE, NULL, 0, "the question for a store's next shard"},
		{XBD_T_STATE_R, &state, sizeof(state), "the state of that shard"},
		{XBD_T_WANT, NULL, 0, "clients wait at a standby"},
		{XBD_T_WANTED, NULL, 0, "the same, passed on to the owner"},
		{XBD_T_PEER_R, NULL, 0, "an address confirmed"},
	};
	struct xbd_send s;

	for (unsigned i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		s = with_body(all[i].type, all[i].body, all[i].len);
		good(&s, 1024, 0, all[i].name);
	}
	s = with_body(XBD_T_REGIONS_R, regions, sizeof(regions));
	s.count = XBD_REGIONS_MAX;
	s.flags = XBD_F_MORE;
	good(&s, 1024, 0, "the most region numbers, and there are more");
	s = message(XBD_T_PROMISED);
	s.status = XBD_S_NOSHARD;
	good(&s, 1024, 0, "a promise refused");
	s = message(XBD_T_KEYS_R);
	s.status = XBD_S_INVALID;
	good(&s, 1024, 0, "the answer to a machine without a key");
}

static void good_leases(void)
{
	static const struct xbd_lease leases[] = {{.ver = XBD_VER(EPOCH, 41),
						   .done_low = 0x89abcdef,
						   .done_high = 1,
						   .slot = 2,
						   .shard = SHARD},
						  {.ver = XBD_VER(EPOCH + 1, 9),
						   .done_low = UINT32_MAX,
						   .done_high = UINT8_MAX,
						   .shard = XBD_SHARDS_MAX - 1}};
	static const struct xbd_leased leased[] = {
		{.ver = XBD_VER(EPOCH, 41), .slot = 2, .shard = SHARD},
		{.ver = XBD_VER(EPOCH + 1, 9),
		 .status = XBD_S_NOTSYNCED,
		 .shard = XBD_SHARDS_MAX - 1}};
	struct xbd_send s = with_body(XBD_T_LEASES, leases, sizeof(leases));

	s.count = 2;
	good(&s, 1024, 0, "the question for two leases");
	s = with_body(XBD_T_LEASES_R, leased, sizeof(leased));
	s.count = 2;
	good(&s, 1024, 0, "two leases, one of a store that is being filled");
}

/* They ask whether their size gets through. */
static void good_probes(void)
{
	struct xbd_send s = with_body(XBD_T_PING, zeroes, 4096);

	good(&s, 1024, 0, "a ping as long as the longest fragment");
	s.body_len = 1024;
	good(&s, 1024, 0, "a ping as long as the shortest fragment");
	s.type = XBD_T_PONG;
	good(&s, 1024, 0, "its answer");
	s.body_len = 1368;
	s.count = XBD_PONG_THIRDS;
	good(&s, 1024, 0, "a pong as long as a third, from a node that takes thirds");
}

static void good_seals(void)
{
	struct xbd_send s = with_data(XBD_T_WRITE, 1);

	kr.use = 5;
	good(&s, 4096, 0, "a sealed write");
	good(&s, 1368, 2, "last third of a sealed write");
	good(&s, 1024, 3, "last of four fragments of a sealed write");
	s = message(XBD_T_LEASE);
	good(&s, 1024, 0, "a question without a body, with a key that seals");
	s = with_data(XBD_T_WRITE, 1);
	make(&s, 1024, 0);
	p.len -= (uint32_t)sizeof(struct xbd_seal);
	emit(XBD_SIDE_STORE, XBD_V_LENGTH, "a sealed write without its seal");
	kr.use = 0;
	make(&s, 1024, 0);
	p.len += (uint32_t)sizeof(struct xbd_seal);
	emit(XBD_SIDE_STORE, XBD_V_LENGTH, "a seal where none belongs");
}

/* ---- packets that are refused ---- */

/* A write with one field changed, signed again. */
#define BAD_WRITE(field, value, verdict, name)                                                     \
	do {                                                                                       \
		start_write();                                                                     \
		hdr()->field = (value);                                                            \
		refused(XBD_V_##verdict, name);                                                    \
	} while (0)
#define BAD_PROBE(field, value, verdict, name)                                                     \
	do {                                                                                       \
		struct xbd_send probe = with_body(XBD_T_PING, zeroes, 2048);                       \
                                                                                                   \
		make(&probe, 1024, 0);                                                             \
		hdr()->field = (value);                                                            \
		refused(XBD_V_##verdict, name);                                                    \
	} while (0)
#define BAD_INFO(field, value, verdict, name)                                                      \
	do {                                                                                       \
		start_info();                                                                      \
		hdr()->field = (value);                                                            \
		refused(XBD_V_##verdict, name);                                                    \
	} while (0)

static void bad_lengths(void)
{
	struct xbd_send s = message(XBD_T_WRITE);

	start_info();
	p.len = 63;
	refused(XBD_V_SHORT, "a header without its last byte");
	p.len = 0;
	refused(XBD_V_SHORT, "an empty datagram");
	start_info();
	p.len = XBD_PACKET_MAX + 1;
	memset(p.bytes + 64, 0, p.len - 64);
	refused(XBD_V_SHORT, "a datagram longer than any packet");
	start_info();
	p.len++;
	refused(XBD_V_LENGTH, "one byte more than the header says");
	start_write();
	p.len--;
	refused(XBD_V_LENGTH, "one byte less than the header says");
	start_info();
	hdr()->len = 8;
	p.len = 72;
	refused(XBD_V_LENGTH, "a body where none belongs");
	start_write();
	hdr()->len = 512;
	p.len = 64 + 512;
	refused(XBD_V_LENGTH, "a fragment of 512 bytes");
	start_write();
	hdr()->len = 1368;
	hdr()->nfrag = 4;
	p.len = 64 + 1368;
	memset(p.bytes + 64, 0, 1368);
	refused(XBD_V_FRAGMENT, "four thirds of a block");
	s.flags = XBD_F_TRIM;
	s.count = 1;
	make(&s, 1024, 0);
	hdr()->nfrag = 1;
	refused(XBD_V_LENGTH, "a trim with a fragment");
}

static void bad_fields(void)
{
	BAD_INFO(magic, 0xbe, MAGIC, "another magic number");
	BAD_INFO(version, 2, VERSION, "another version");
	BAD_INFO(type, 0, TYPE, "type zero");
	BAD_INFO(type, XBD_T_END, TYPE, "the first type that does not exist");
	BAD_INFO(type, 255, TYPE, "type 255");
	BAD_INFO(type, XBD_T_ACK, DIRECTION, "an ack sent to a store");
	BAD_INFO(flags, XBD_F_MORE, FLAGS, "a question with an answer's flag");
	BAD_INFO(stamp, 1ull << 56, FLAGS, "a question with a status");
	BAD_WRITE(flags, XBD_F_VOTER, FLAGS, "a write with a flag of acks");
	BAD_INFO(shard, XBD_SHARDS_MAX, SHARD, "the first shard number that does not exist");
	BAD_INFO(sender, XBD_SLOTS, SENDER, "the first slot that does not exist");
	BAD_INFO(sender, 0xfe, SENDER, "slot 254");
	BAD_INFO(frag, 1, FRAGMENT, "a question in fragments");
	BAD_WRITE(ver, 5, EPOCH, "a write in epoch zero");
	BAD_WRITE(count, 0, COUNT, "a write of no blocks");
	BAD_WRITE(count, XBD_OP_BLOCKS + 1, COUNT, "a write of one block too many");
	BAD_WRITE(count, 2, FRAGMENT, "fewer fragments than the blocks need");
	BAD_WRITE(frag, 4, FRAGMENT, "a fragment behind the last");
	BAD_WRITE(nfrag, 5, FRAGMENT, "more fragments than the blocks need");
	BAD_WRITE(nfrag, 0, FRAGMENT, "data in no fragments");
	BAD_WRITE(block, XBD_BLOCKS_END, RANGE, "a write behind the book");
	BAD_WRITE(block, 0xffffffff, RANGE, "a write whose end wraps around");
	BAD_PROBE(nfrag, 0, FRAGMENT, "a long ping that is no fragment");
	BAD_PROBE(frag, 1, FRAGMENT, "a long ping behind its end");
	BAD_INFO(key, XBD_KEYS, KEY, "the first key that does not exist");
	BAD_INFO(key, 1, KEY, "a key not in use");
	BAD_INFO(key, 255, KEY, "key 255");
}

static void bad_sums(void)
{
	struct xbd_send s;
	struct xbd_accept accept = {.rec.bal = EPOCH};

	start_info();
	hdr()->tag ^= 1;
	emit(XBD_SIDE_STORE, XBD_V_TAG, "one bit of the tag wrong");
	start_write();
	hdr()->commit ^= 1ull << 63;
	emit(XBD_SIDE_STORE, XBD_V_TAG, "a field changed after signing");
	s = with_body(XBD_T_ACCEPT, &accept, sizeof(accept));
	make(&s, 1024, 0);
	p.bytes[p.len - 1] ^= 0x80;
	emit(XBD_SIDE_STORE, XBD_V_BODY_CRC, "one bit of a control body wrong");
	s = message(XBD_T_LIST);
	s.block = XBD_REGION_BLOCKS + 1;
	make(&s, 1024, 0);
	emit(XBD_SIDE_STORE, XBD_V_RANGE, "a list that does not begin with a region");
	s = message(XBD_T_WRITE);
	s.flags = XBD_F_ZERO;
	s.count = XBD_RANGE_BLOCKS + 1;
	make(&s, 1024, 0);
	emit(XBD_SIDE_STORE, XBD_V_COUNT, "one block of zeroes too many");
	s = with_data(XBD_T_REPAIR, 1);
	make(&s, 1024, 0);
	hdr()->count = 2;
	hdr()->nfrag = 8;
	refused(XBD_V_COUNT, "a repair of two blocks");
	s = message(XBD_T_INFO);
	make(&s, 1024, 0);
	emit(XBD_SIDE_CLIENT, XBD_V_DIRECTION, "a question sent to a client");
}

static void bad_book(void)
{
	struct xbd_send s = message(XBD_T_BOOK);

	make(&s, 1024, 0);
	hdr()->block = XBD_BOOK_BLOCKS;
	refused(XBD_V_RANGE, "a read behind the book");
	hdr()->block = 0;
	hdr()->count = XBD_BOOK_LIST + 1;
	refused(XBD_V_RANGE, "a part of the book that does not exist");
}

static void bad_history(void)
{
	struct xbd_send s = with_data(XBD_T_KEEP, 2);

	make(&s, 1024, 0);
	refused(XBD_V_COUNT, "two blocks of a view at once");
	s = message(XBD_T_CUTS_R);
	s.count = 1;
	make(&s, 1024, 0);
	emit(XBD_SIDE_CLIENT, XBD_V_LENGTH, "a list of cuts that is shorter than its count");
}

static void allocations(void)
{
	struct xbd_send s = message(XBD_T_WRITE);

	s.flags = XBD_F_ZERO;
	s.sender = 1;
	s.count = XBD_OP_BLOCKS;
	s.commit = XBD_WRITE_ALLOCATES;
	good(&s, 1024, 0, "the longest write of zeroes that allocates, for slot 1");
	hdr()->count++;
	refused(XBD_V_COUNT, "one block too many to allocate");
	hdr()->count--;
	hdr()->flags = XBD_F_TRIM;
	refused(XBD_V_FLAGS, "a trim that allocates");
}

int main(void)
{
	vector_keyring(&kr);
	printf("# Generated by tests/unit/sys/net/make_vectors.c; format: "
	       "tests/unit/sys/net/vectors.h.\n");
	good_operations();
	good_copies();
	good_acks();
	good_control();
	good_levels();
	good_leases();
	good_relay();
	good_probes();
	good_seals();
	good_metadata();
	good_history();
	bad_lengths();
	bad_fields();
	bad_sums();
	bad_book();
	bad_history();
	allocations();
	return 0;
}
