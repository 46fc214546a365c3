/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What one seed does. Every value is drawn from the seed (the swarm), within the limits that the
 * scenario sets. 0 switches a fault off; *_ms of a fault is its mean distance in virtual time.
 *
 * X(type, name, text)
 */
#ifndef SIM_OPTIONS_H
#define SIM_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define SIM_OPTIONS(X)                                                                             \
	X(n, "replicas")                                                                           \
	X(witness, "a witness besides the replicas")                                               \
	X(insync, "in-sync mode")                                                                  \
	X(real_store, "real store on a fake disk")                                                 \
	X(cache, "the fake disk has a volatile cache")                                             \
	X(encrypt, "the volume is encrypted; never drawn")                                         \
	X(history, "snapshots are taken, read and deleted")                                        \
	X(book, "... the volume has a book from the start")                                        \
	X(commands, "... client operations that a command follows, of 100")                        \
	X(deletes, "... commands that delete, of 100")                                             \
	X(rollbacks, "... and that roll back, of 100")                                             \
	X(clone, "... the run is repeated on a clone")                                             \
	X(grow, "... blocks that the volume gets only later")                                      \
	X(shards, "shards of the volume")                                                          \
	X(blocks, "blocks that clients touch")                                                     \
	X(cells, "parts of a block that clients write separately")                                 \
	X(data,                                                                                    \
	  "blocks are 0 = unique, 1 = end in their own CRC32C, 2 = equal, 3 = pages of a store")   \
	X(loss, "packets lost, of 1000")                                                           \
	X(dup, "packets sent twice, of 1000")                                                      \
	X(flip, "packets damaged, of 10000")                                                       \
	X(delay_us, "mean delay of a packet")                                                      \
	X(link_mbit, "rate of each link; 0 = no limit")                                            \
	X(link_kib, "... and the buffer of each switch port")                                      \
	X(burst_kib, "... and what an idle link passes at once, as a shaper does")                 \
	X(steady, "no replica may look dead, and no volume be suspended")                          \
	X(straggle, "packets that take very long, of 1000")                                        \
	X(straggle_ms, "... mean")                                                                 \
	X(overtake, "packets that wait for up to 15 later ones of their sender, of 1000")          \
	X(replay, "somebody sends a packet that he has recorded, at each of 1000 packets")         \
	X(stray, "... to another host or in another's name, of 100")                               \
	X(swap, "two stores change their addresses, at each of 100000 messages")                   \
	X(fence, "an XDP fence drops stale packets, of 1000")                                      \
	X(fold, "acknowledgements meet a program that folds them, of 1000")                        \
	X(fold_lost, "... and what it lets up is lost all the same, of 1000")                      \
	X(relay, "writes are relayed: 0 = never, 1 = under load, 2 = always")                      \
	X(local, "nodes (bits) on the coordinators' own host, whose packets bypass BPF; real "     \
		 "stores offer direct reads")                                                      \
	X(apart_ms, "nodes cannot reach each other, while coordinators reach them")                \
	X(store_us, "mean time of a store operation")                                              \
	X(turn_us, "a turn of an event loop gathers events that long")                             \
	X(late_us, "timers fire late by up to")                                                    \
	X(ops, "client operations")                                                                \
	X(depth, "operations in flight per coordinator")                                           \
	X(think_us, "mean pause of a client between operations")                                   \
	X(rest_ms, "mean pause of all clients after some 16 operations")                           \
	X(reads, "reads, of 100 operations")                                                       \
	X(zeroes, "zeroes and trims, of 100")                                                      \
	X(wide, "... that are as long as they can be, of 100")                                     \
	X(maps, "map queries and flushes, of 100")                                                 \
	X(long_maps, "... that reach to the end, of 100; never drawn")                             \
	X(nbd, "NBD connections per coordinator; 0 = its clients do without")                      \
	X(hang_up, "commands before which an NBD client hangs up, of 1000")                        \
	X(max_iops, "rate limit of each host; 0 = none")                                           \
	X(park, "per mille of a standby's idle turns in which a new process adopts its clients")   \
	X(few_buffers, "the block layer has only 2 MiB")                                           \
	X(partial, "reads and writes of parts of blocks, of 100")                                  \
	X(max_blocks, "longest operation, blocks")                                                 \
	X(hot, "blocks that most operations hit; 0 = all alike")                                   \
	X(safety_ms, "length of the first phase")                                                  \
	X(node_crash_ms, "node crash")                                                             \
	X(node_down_ms, "... stays down")                                                          \
	X(node_pause_ms, "node pause")                                                             \
	X(co_crash_ms, "coordinator crash")                                                        \
	X(co_take_ms, "second coordinator takes over from a living one")                           \
	X(standby, "coordinators that begin as standbys, of 100; half of them ask for handovers")  \
	X(co_pause_ms, "coordinator pause")                                                        \
	X(pause_ms, "... a pause lasts")                                                           \
	X(part_ms, "partition of the network")                                                     \
	X(heal_ms, "... lasts")                                                                    \
	X(narrow_ms, "long packets are lost, short ones get through")                              \
	X(networks, "addresses of each node, with four hashed links each; 0 = a single path")      \
	X(fabric_ms, "... these links fail, flap or delay")                                        \
	X(runs, "packets of a message that arrive in one batch with the previous one, of 100")     \
	X(thirds, "messages on paths of the shortest fragments that go in thirds, of 100")         \
	X(rot_ms, "blocks rot")                                                                    \
	X(scrub_ms, "a scrub requests a comparison, and at last blocks revert; never drawn")       \
	X(destroy_ms, "all copies of a version rot, or all but one")                               \
	X(allocate, "every other ZERO keeps its space, also without NBD")                          \
	X(move_ms, "a replica moves: one of the n stores is none of them")                         \
	X(lose_ms, "disk lost, replaced by a blank one")                                           \
	X(fail_ms, "disk fails until the node restarts")                                           \
	X(eio, "real store: disk operations that fail, of 100000")                                 \
	X(erratic, "real store: rate of faults in the writes of one node's disk; 1 to 100")        \
	X(slow_ms, "store becomes slow")                                                           \
	X(slower, "this node is slower for good; n = the witness")                                 \
	X(slower_link_ms, "... by so much in each round trip")                                     \
	X(slower_disk_ms, "... and in each operation of its disk")                                 \
	X(hang_ms, "disk completes no reads, no writes or neither, for seconds")                   \
	X(full_ms, "disk becomes full, or has room again")                                         \
	X(brim_ms, "all disks become full at once, or have room again")                            \
	X(roll_ms, "disk replaced by an old copy of itself")                                       \
	X(power_ms, "power cut: a disk loses its last writes, and a server boots late")            \
	X(jump_ms, "a clock jumps ahead")                                                          \
	X(cut, "a process dies between two of its effects, of 100000")                             \
	X(stall, "a process stalls between two of its steps or effects, of 100000")                \
	X(vary, "hosts that start with settings of their own, of 100")                             \
	X(skew_ms, "clocks differ by up to")                                                       \
	X(drift_pct, "clocks run differently by up to")                                            \
	X(lease_ms, "lease")                                                                       \
	X(renew_ms, "leases are renewed that often; 0 = six times a lease")                        \
	X(idle_ms, "a coordinator without requests rests after that long; 0 = its default")        \
	X(lag_ms, "patience with a replica")                                                       \
	X(rto_us, "shortest retransmission time")                                                  \
	X(openings, "shards that a coordinator opens at a time; 0 = its default")                  \
	X(gather_ms, "an opening waits for a member that is alive; 0 = its default")               \
	X(behind, "writes that a replica may lack to count when a volume is opened")               \
	X(window, "window per replica, bytes")                                                     \
	X(co_ops, "operations a coordinator has room for")                                         \
	X(co_regions, "regions whose versions a coordinator remembers; 0 = its default")           \
	X(node_ops, "operations a replica has room for")                                           \
	X(node_kib, "memory for data in a replica")

#define LEASE_LEAST_MS 20u /* of any host */

struct options {
#define X(name, text) uint32_t name;
	SIM_OPTIONS(X)
#undef X
};

/* X(NAME, text): limits within which the swarm draws. */
#define SIM_SCENARIOS(X)                                                                           \
	X(any, "one of the others, by seed")                                                       \
	X(calm, "no faults: the network delays and reorders")                                      \
	X(net, "a bad network")                                                                    \
	X(crash, "crashes of nodes and coordinators")                                              \
	X(zombie, "pauses, racing coordinators, clocks")                                           \
	X(rot, "bit rot")                                                                          \
	X(lose, "disks lost and replaced")                                                         \
	X(insync, "in-sync mode")                                                                  \
	X(witness, "two replicas and a witness")                                                   \
	X(five, "four or five replicas")                                                           \
	X(small, "one or two replicas")                                                            \
	X(two, "two shards")                                                                       \
	X(storm, "everything")                                                                     \
	X(disk, "the real store on a disk that forgets")                                           \
	X(move, "replicas move to another store")                                                  \
	X(history, "snapshots, clones and rollbacks, in short runs of the others")                 \
	X(pair, "a pair gets a witness and a third replica, and shrinks again")                    \
	X(erratic, "one disk of three drops, misdirects and fails writes")                         \
	X(slower, "any of the others, with one member that is 5 to 200 ms slower")                 \
	X(lane, "several volumes, each as in any, share windows and ACK tables")                   \
	X(direct, "several of the others, with many direct reads from real stores")                \
	X(power, "several of the others, with power cuts, late boots and lost writes")

enum scenario {
#define X(name, text) SC_##name,
	SIM_SCENARIOS(X)
#undef X
		SC_END
};

/* SC_END = no such scenario. */
enum scenario scenario_by_name(const char *name);
const char *scenario_name(enum scenario sc);

/* Draw the options of a seed. */
void options_draw(struct options *o, uint64_t seed, enum scenario sc);
/* Draw the settings of one start of one host anew. */
struct prng;
void options_vary(struct options *o, struct prng *p);
/* Set one by "name=value". False = no such option. */
bool options_set(struct options *o, const char *text);
void options_print(const struct options *o, FILE *f);

#endif
