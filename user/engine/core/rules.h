/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The safety rules of the replication protocol, by name, and the one of block devices that outlive
 * an export (LINE_ENDS). Code that keeps a rule asks XBD_RULE(NAME): constant 1 in every product
 * build, so it costs nothing; the simulator can switch it off by name (base/guard.h), to
 * show that the simulator notices when the rule is missing. A rule that is switched off must make
 * the code do the naive thing, never crash.
 *
 * X(NAME, what is kept when the rule is on)
 */
#ifndef XBD_RULES_H
#define XBD_RULES_H

#include "base/guard.h"

#define XBD_RULES(X)                                                                               \
	X(A1_SYNCED, "only replies with the highest synced epoch vote on versions")                \
	X(A2_INFLIGHT, "a read of a block with a write in flight waits for it")                    \
	X(A3_COPY,                                                                                 \
	  "serve only after suspicious blocks are on W synced stores and the record is chosen")    \
	X(A4_LOWER, "a repair may lower a version")                                                \
	X(A5_LINEAGE, "a commit point counts only if its epoch is an ancestor")                    \
	X(A6_JOIN, "a learner is demoted (JOIN) before its first repair")                          \
	X(A7_VOTERS, "acks of stores that are not synced do not count")                            \
	X(A8_FENCE, "a store obeys only the epoch it promised")                                    \
	X(A8_DRAIN, "PROMISED is sent after older writes ended and are in the listing")            \
	X(A9_CHECK, "a read is answered only if a majority of leases is still valid")              \
	X(A9_ASKED, "an owner that rested has no lease before it asked for one again")             \
	X(A9_WAIT, "a promise to another owner waits for the end of the lease")                    \
	X(A9_GRANTED, "an owner counts the lease that a store grants, not the one it wants")       \
	X(A9_RESTART, "a restarted store waits for the longest lease, whatever it grants now")     \
	X(A9_CLOCK, "the clock is read after a message or request has arrived")                    \
	X(A10_OWNER, "one epoch is promised to one owner")                                         \
	X(A11_NUMBERS, "a new epoch begins before the numbers of requests wrap")                   \
	X(A12_UUID, "quorums count store UUIDs: a blank store is no member")                       \
	X(A13_JOINT, "a record needs majorities of both old and new members")                      \
	X(A14_JOIN_RECORD, "JOIN replaces a record that is not in the lineage")                    \
	X(A14_DEAD_RECORD, "a record none of whose data stores was synced is skipped")             \
	X(A15_DATA, "opening needs |D|-W+1 replies of data stores")                                \
	X(A16_SYNC_FIRST, "stores are synced before the record is accepted")                       \
	X(A17_BOOT, "a store whose boot counter went back counts as blank")                        \
	X(A17_START, "a store obeys no epoch that it promised before it started")                  \
	X(A17_SYNC, "a store is synced only in the incarnation that the owner compared")           \
	X(A17_KNOWN, "a store counts once a majority remembers its last start")                    \
	X(A17_ACKED, "an owner does not resolve from stores that lack a write it acknowledged")    \
	X(A17_SUCCESSOR, "an owner is fenced by a store that a later owner has synced")            \
	X(A18_FORGOTTEN, "a shard that was forgotten after its end is not created again")          \
	X(A19_VOLUME, "a shard obeys no message for the volume that had its number before")        \
	X(A20_GENERATION, "a record from before disks were declared lost needs all stores")        \
	X(B2_ORDER, "a lower version never replaces a higher one")                                 \
	X(B3_CAS, "a repair applies only to the version it expects")                               \
	X(A21_ALL_SHARDS, "requests start only once the owner has held all shards at one time")    \
	X(A21_AWAKE, "... and the volume does not become idle before that")                        \
	X(B4_WHOLE, "an operation is applied only when all blocks are there and right")            \
	X(B3_LIMIT, "a repair of a range replaces no version above the highest one listed")        \
	X(C9_NACK, "a version is dropped only if enough stores never had it")                      \
	X(C12_SOURCE, "repair data is checked against version and checksum at each step")          \
	X(C13_FINAL, "an opening changes a version that it has acted on only in a new epoch")      \
	X(C14_FALLBACK, "a dropped version gives way to the last complete one, on any member")     \
	X(C15_PLACEHOLDER, "a store that lacks a lost version gets a placeholder for it")          \
	X(C16_UNDECIDED,                                                                           \
	  "a version is not declared lost while absent stores could have it dropped")              \
	X(C17_SALVAGE, "a store that has left is searched for lost blocks before it is retired")   \
	X(C18_RECORD, "no cut is dropped while a snapshot's record is lost")                       \
	X(C19_SKIP, "flattening skips a lost block of the base, and keeps the base")               \
	X(C20_UNSERVED,                                                                            \
	  "stores synced in an epoch that may not have served are compared from before")           \
	X(C21_LATER, "an opening starts over to adopt the later write of a lost block")            \
	X(C22_LATE_COPY, "... and asks a late store for a good copy before it makes placeholders") \
	X(C23_VERIFIED, "a replica is dropped only after one that stays has read all its blocks")  \
	X(D3_INFLIGHT, "blocks with writes in flight are not repaired")                            \
	X(D4_COMPLETE, "the commit point of a store passes only writes it acknowledged")           \
	X(E1_WRITTEN, "a region written in this epoch is empty on no store's word")                \
	X(E2_ORDER, "a trim leaves nothing out while older writes to its blocks go on")            \
	X(E3_LEASE, "a trim of nothing ends only if a majority of leases is valid")                \
	X(E4_SYNCED, "only a store that is synced says what is empty")                             \
	X(F1_COMPLETE, "a block whose version was forgotten is read only from complete writes")    \
	X(F2_QUORUM, "resync takes a forgotten version from lists that meet every write quorum")   \
	X(F3_OVERTAKEN, "a region stays dirty if a forgotten write may be newer than its repair")  \
	X(F4_INHERITED, "a block whose version was forgotten is not assumed to be inherited")      \
	X(F5_CHOICE, "an opening repeats a forgotten choice only if a resolved voter holds it")    \
	X(P1_CURRENT, "a cached block is merged only while its version is the current one")        \
	X(P2_HIDDEN, "a cached block is not merged once a rollback hides its version")             \
	X(Z1_PLAIN, "zeroes that were encrypted are sent as data")                                 \
	X(V1_UNION, "the scrub compares each region that any replica reports")                     \
	X(V2_SETTLED, "the scrub blames no replica for a write that overlaps the comparison")      \
	X(V3_OUTVOTED, "a majority overrules a higher version that was not known to be complete")  \
	X(V4_COMPLETE, "no majority overrules a version that a commit point covers")               \
	X(V5_CHECKSUM, "a copy whose checksum differs from the majority's is damaged")             \
	X(V6_REPAIRED, "a comparison counts as done only once its repairs are")                    \
	X(V7_EMPTY, "a region in which a replica differs is no longer known as empty")             \
	X(V7_INHERITED, "... nor are its blocks known as inherited")                               \
	X(T1_WAIT, "an owner that has served waits if the stores that reply may lack its writes")  \
	X(T2_REPORT, "a write that may have been acknowledged is not erased unreported")           \
	X(T3_RESCAN, "a learner is compared from below the writes that were torn elsewhere")       \
	X(T4_VOTER, "... and so is a voter, whose commit point may cover them on an older node")   \
	X(W1_PROMISE, "an opening waits for the promise of each member that is alive")             \
	X(W2_SYNC, "... and until a live store that the record should count is synced")            \
	X(W3_RESTART, "... and for absent stores, if the others may have lost writes in a crash")  \
	X(W4_BACKOFF, "a store that stays too slow to be counted causes ever fewer epochs")        \
	X(W5_PRESENT, "an owner that waits for a slow store does not look dead to standbys")       \
	X(W6_REFUSED, "an opening does not wait for a store that has refused its promise")         \
	X(W7_LEFT, "... nor for one that its record no longer names")                              \
	X(W8_AWAY, "... nor for one that has had no part in the last epoch")                       \
	X(W9_BACK, "... which the members learn before that store counts again")                   \
	X(W10_RELEASED, "a crash after the owner's RELEASE makes no opening wait")                 \
	X(L1_DECLARED, "a damaged last copy is opened only after a declaration")                   \
	X(L2_ABSENT, "... and not while an undeclared store is absent, which may be intact")       \
	X(S1_SILENT, "a standby takes over only from an owner that is silent for a lease")         \
	X(S2_WATCHED, "silence counts only while the standby itself heard the store")              \
	X(S3_REST, "an owner that may rest is silent only once it was called")                     \
	X(S4_YIELDS, "a standby gives way to another host that has come first")                    \
	X(S5_RELEASED, "a host that has handed over lets the one that asked come first")           \
	X(S6_WRITTEN, "no handover to clients that wrote before others did")                       \
	X(S7_HOLD, "an owner keeps a volume for a while if it goes back and forth")                \
	X(S8_MEMBERS, "a standby counts its majority among the members of the stores' record")     \
	X(S9_CHECKED,                                                                              \
	  "clients that have written ask for the volume only if no store has newer data")          \
	X(S10_UNUSED,                                                                              \
	  "a host without clients gets only a volume that has been unused for a while")            \
	X(S11_POLLED, "an owner skips no renewal while a standby polls its stores")                \
	X(S12_IN_USE, "the shard of an owner that may skip renewals is in use for two leases")     \
	X(S13_QUIET, "the first write after a handover waits for a writer that still runs")        \
	X(S14_BLOCKED, "a write that has met such a writer requests the volume no more")           \
	X(S15_OVERLAP, "it waits longer if its client has long read beside that writer")           \
	X(S16_READER, "a host that only reads returns the volume to a writer soon")                \
	X(S17_BYSTANDER, "a client that has not written itself is no such writer")                 \
	X(S18_ANNOUNCED, "a writer is announced before its host can request the volume")           \
	X(H4_OUTRUN, "a blocked write fails if another host has written meanwhile")                \
	X(H5_OUTLIVED,                                                                             \
	  "a guest's device fails if another host wrote while its first write waited")             \
	X(S19_FLATTEN, "flattening waits while a borrowed volume may go back to a writer")         \
	X(H1_WRITERS, "a client that wrote before another host did gets only errors")              \
	X(H2_PRESENT, "a held request resumes only while its client waits for it")                 \
	X(N1_ONCE, "a path is active only while its host serves, and at most once")                \
	X(N2_DRAINED, "a path becomes active after the client's previous one has no request left") \
	X(N3_FOLLOWS, "the volume follows a client that has lost its path to the owner")           \
	X(R1_LONGER,                                                                               \
	  "a shard that the stores know to be longer than the catalogue says is not opened")       \
	X(R2_MEMBERS, "a member for which the catalogue has no node is noticed")                   \
	X(R3_GROWN, "an owner tells the stores that its shard has grown")                          \
	X(K1_CONFIRMED, "a store is whole only if it confirmed the cut before the jump")           \
	X(K2_CLEAN, "a store is whole only if it was never dirty from the jump to the cut")        \
	X(K3_SIDES, "only a version on the same side of all cuts supersedes a write")              \
	X(K4_JUMP, "all shards jump past their cuts at one instant")                               \
	X(K7_SEALED, "a snapshot enters the book only when W stores of each shard are whole")      \
	X(K8_WHOLE, "only a whole store answers for a cut")                                        \
	X(K9_BETWEEN, "KEEP removes all other versions between its own and the cut")               \
	X(K10_BOOK, "no cut is dropped before the owner of all shards has read the book")          \
	X(K11_MOVE, "a move ends only when the new store is whole for all cuts")                   \
	X(K21_SALVAGE, "a store that has left is searched for lost history before it is retired")  \
	X(K22_CUTS_FIRST, "a store gets the cuts that it has missed before it is resynced")        \
	X(K12_PIN, "a snapshot is pinned before a base names it")                                  \
	X(K13_TRIM, "a trim is left out only where the base is empty too")                         \
	X(K20_BELOW, "a volume that was rolled back inherits what its snapshot inherits")          \
	X(K15_ORDER, "CUT is obeyed only with rising request numbers")                             \
	X(K14_MARK, "a shard with a book promises nothing to an owner that knows no books")        \
	X(RELAY_HEAD, "only the head that a write names forwards it")                              \
	X(RELAY_ONCE, "a head forwards only what comes from the owner's address")                  \
	X(ANY_READ, "reads go only to stores known to hold the current version")                   \
	X(VAL_CHECK, "the version of read data must be the current one")                           \
	X(SYNC_UUID, "only the store that was filled can be synced, not one with a new UUID")      \
	X(ACK_UUID, "acks count by store UUID, not by slot")                                       \
	X(H3_DEVICE, "a mapped device resumes after another owner only if that wrote nothing")     \
	X(LINE_ENDS, "a block device does not go on after another host has written")

/* Rules of the control plane, for the simulator in tests/control. */
#define XBD_CONTROL_RULES(X)                                                                       \
	X(O1_CHECK_LOCKED, "an operation checks its conditions under its locks")                   \
	X(O2_RESTORE, "metadata that is older than the stores deletes and serves nothing")         \
	X(O3_BALANCE, "each move of a rebalance makes the cluster more even")                      \
	X(O9_RESERVE, "background copying leaves the space that clients need")                     \
	X(O9_ROOM, "a store reports no space to a shard that it has promised to others")           \
	X(O9_REFUSE, "... and refuses changes that would take it")                                 \
	X(O9_RETRY, "... but leaves room for writes that other stores may have taken")             \
	X(O9_OPENING, "... and takes the repairs of an opening")                                   \
	X(O9_EXEMPT, "... and the changes that free space")                                        \
	X(O9_OWN_REPLY, "a list of leases has only shards with the same free space")               \
	X(O9_NO_CUT, "no snapshot is taken that only the space of other volumes could keep")       \
	X(O9_BALANCE, "an optional move promises no space that its target lacks")                  \
	X(O9_WAY_OUT, "the changes that free space or undo a step work on full stores")            \
	X(O9_GIVE_WAY,                                                                             \
	  "the snapshot of a backup is deleted before a write fails for lack of space")            \
	X(O9_AWAIT, "a write waits for the space of other volumes' expendable snapshots")          \
	X(O4_PROGRESS, "a step that makes no progress gives way")                                  \
	X(O8_HOLD, "a held snapshot is kept")                                                      \
	X(O8_EXPIRE, "a reader that starts during retention is either seen or refused")            \
	X(O8_RETURN, "after an outage of etcd, retention waits for readers to return")             \
	X(O6_PAUSE, "no request completes between the jumps of a group's volumes")                 \
	X(O6_PARTIAL, "a group snapshot that some of its volumes lack is deleted")                 \
	X(O7_CLOSED, "only the primary of a mirror serves clients")                                \
	X(O7_FINAL, "a secondary is promoted only after the demoted site's last round")            \
	X(O7_RESTORE, "a promotion returns all volumes to the last complete round")                \
	X(O7_HOLD, "the common snapshot of a mirror and the one in flight are kept")               \
	X(O5_KEEP_OWNER, "opening a volume without clients ends no client's I/O")

enum xbd_rule {
#define X(name, text) XBD_RULE_##name,
	XBD_RULES(X) XBD_CONTROL_RULES(X)
#undef X
		XBD_RULE_END
};

/* Only a name of the tables compiles. */
#define XBD_RULE(name) (XBD_RULE_##name < XBD_RULE_END && GUARD_IS_ON(#name))

#endif
