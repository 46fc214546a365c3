/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The stable codes of failed commands. A function's negative result selects the code, so each
 * number has one meaning. Names never change and are never reused. The errno of a system
 * call goes through file_error() or system_error() first.
 */
#ifndef XBD_CONTROL_ERRORS_H
#define XBD_CONTROL_ERRORS_H

#include "base/error.h"

/* X(NAME, number, meaning): numbers of errno.h and xbd/error.h. */
#define COMMON_ERRORS(X)                                                                           \
	X(FAILED, 0, "any other failure; a later release may give it a code of its own")           \
	X(BAD_CONFIG, XBD_ECONFIG, "the configuration is not valid")                               \
	X(NEEDS_ROOT, EPERM, "the process lacks a privilege")                                      \
	X(ACCESS_DENIED, EACCES, "a file, socket or metadata server denies access")                \
	X(NO_SUCH_FILE, ENOENT, "a file, device or control socket does not exist")                 \
	X(FILE_FULL, XBD_EFILEFULL, "a local file exceeds its file system, a quota or a limit")    \
	X(FILE_ERROR, XBD_EFILE, "a local file or pipe cannot be read or written")                 \
	X(NO_MEMORY, ENOMEM, "the host is out of memory")                                          \
	X(NO_KEY, ENOKEY, "the key of an encrypted volume is missing")                             \
	X(WRONG_KEY, EKEYREJECTED, "a key does not fit")                                           \
	X(CORRUPT, XBD_ECORRUPT, "data or metadata is damaged")                                    \
	X(FENCED, XBD_EFENCED, "another host has taken the volume over")                           \
	X(RECEIVE_UNFINISHED, EUCLEAN, "the volume has an unfinished receive")                     \
	X(NOT_PRIMARY, EMEDIUMTYPE, "the volume is not the primary of its mirror")                 \
	X(TOO_LARGE, EFBIG, "the size exceeds a store or a limit")                                 \
	X(TOO_MANY, E2BIG, "it would exceed the limit of shards, nodes, schedules, holds or keys") \
	X(CHAIN_TOO_LONG, ELOOP, "the snapshot depends on too many others")                        \
	X(BAD_STREAM, EBADMSG, "the stream is damaged")                                            \
	X(NO_DATA, ENODATA, "the stream is truncated, or its snapshot was deleted")                \
	X(DISK_FAILED, XBD_EFAILED, "a store is out of service after a disk error")                \
	X(TOO_SMALL, XBD_ETOOSMALL, "the disk is too small")                                       \
	X(INVALID, EINVAL, "an argument is not valid")                                             \
	X(NOT_FOUND, XBD_ENOTFOUND, "the volume, snapshot or node does not exist")                 \
	X(EXISTS, XBD_EEXISTS, "the name is taken")                                                \
	X(IN_USE_HERE, XBD_EINUSE, "a process on this host has it open")                           \
	X(IN_USE, EBUSY,                                                                           \
	  "a host has the volume open, or the snapshot, node, key or device is in use")            \
	X(OWNER_SILENT, EHOSTDOWN, "the volume's owner does not respond, and was not fenced")      \
	X(NO_MAJORITY, ENOTCONN, "too few nodes respond")                                          \
	X(NO_SPACE, ENOSPC, "the stores are too full or too few")                                  \
	X(NEEDS_UPGRADE, EOPNOTSUPP, "a node or export runs a version that lacks the feature")     \
	X(BAD_FORMAT, XBD_EFORMAT, "this version cannot read a record, store or stream")           \
	X(CONFLICT, XBD_ESTALE, "another command changed the same record")                         \
	X(TRY_AGAIN, EAGAIN, "a temporary condition prevents it")                                  \
	X(TIMEOUT, ETIMEDOUT, "a daemon did not reply in time; the change may still take effect")  \
	X(INTERRUPTED, EINTR, "a signal stopped the command")                                      \
	X(METADATA_UNREACHABLE, EHOSTUNREACH, "no metadata server responds; nothing was changed")  \
	X(METADATA_UNCERTAIN, EINPROGRESS, "the metadata may or may not have been changed")

/* X(NAME, meaning): the number is ERR_NAME. It is neither stored nor sent. */
#define OWN_ERRORS(X)                                                                              \
	X(USAGE, "the command line is not valid")                                                  \
	X(NO_METADATA, "the configured location has no cluster metadata")                          \
	X(NOT_EXPORTED, "the volume is not exported on this host")                                 \
	X(UNSAFE, "it would destroy data or stop I/O, and needs an option that allows this")       \
	X(LOCKED, "another command is working on the volume or the cluster")                       \
	X(HAS_SNAPSHOTS, "the volume has snapshots")                                               \
	X(HAS_CLONES, "clones still need the deleted volume")                                      \
	X(METADATA_OUTDATED, "the metadata is older than what the stores know")                    \
	X(STALLED, "a step made no progress")                                                      \
	X(MIRRORED, "the volume's mirror must be removed first")                                   \
	X(PEER_UNREACHABLE, "the other site of the mirror does not respond")                       \
	X(DIVERGED, "both sites of the mirror were primary, and one needs a resync")               \
	X(NOT_MANAGED, "this host is not a member of a managed cluster")

enum {
	ERR_BEFORE_FIRST = 2000,
#define X(name, meaning) ERR_##name,
	OWN_ERRORS(X)
#undef X
};

static const struct {
	const char *code, *meaning;
	int number;
} error_table[] = {
#define X(name, number, meaning) {#name, meaning, number},
#define OWN(name, meaning)	 X(name, ERR_##name, meaning)
	COMMON_ERRORS(X) OWN_ERRORS(OWN)
#undef OWN
#undef X
};

/* err: of either sign. */
static inline const char *error_code(int err)
{
	for (size_t i = 0; i < sizeof(error_table) / sizeof(error_table[0]); i++)
		if (error_table[i].number == err || error_table[i].number == -err)
			return error_table[i].code;
	return error_table[0].code;
}

#endif
