/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * Public error codes of xbd, in addition to those of errno.h. Functions return them negated. Values
 * never change and are never reused.
 * X(NAME, value, text)
 */
#ifndef XBD_PUBLIC_ERROR_H
#define XBD_PUBLIC_ERROR_H

#define XBD_ERRORS(X)                                                                              \
	X(FENCED, 1001, "fenced: a newer writer has opened this volume")                           \
	X(NOQUORUM, 1002, "no majority of replicas is reachable")                                  \
	X(CORRUPT, 1003, "checksum mismatch: data on disk is corrupt")                             \
	X(FORMAT, 1004, "not an xbd store, or an unsupported format version")                      \
	X(INUSE, 1005, "in use by another process")                                                \
	X(TOOSMALL, 1006, "too small")                                                             \
	X(FAILED, 1007, "out of service after a disk error")                                       \
	X(EXISTS, 1008, "already exists")                                                          \
	X(NOTFOUND, 1009, "no such object")                                                        \
	X(CLOSED, 1010, "closed")                                                                  \
	X(STALE, 1011, "modified concurrently by another process")                                 \
	X(CONFIG, 1012, "invalid configuration")                                                   \
	X(FILE, 1013, "a local file cannot be read or written")                                    \
	X(FILEFULL, 1014, "no space for a local file")

enum xbd_error {
#define X(name, value, text) XBD_E##name = value,
	XBD_ERRORS(X)
#undef X
};

#endif
