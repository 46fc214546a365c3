/* SPDX-License-Identifier: BSD-2-Clause */
/* What Kubernetes knows about each volume, and what follows from it for xbd. Sans-I/O. */
#ifndef XBD_CSI_CLAIMS_H
#define XBD_CSI_CLAIMS_H

#include <jansson.h>
#include <stdbool.h>

/*
 * A new object with an entry for each volume that has a PersistentVolume; NULL = out of memory. An
 * entry's member "claim" is the reference to its bound claim, if any. The arguments are lists.
 */
json_t *claims_index(const json_t *volumes, const json_t *attachments);

/*
 * A new array: the hosts that the volume must name. `named` must have been read before the
 * attachments. A list without any attachment may be an operator's, so it stays while `is_in_use`.
 */
json_t *claims_choose_hosts(const json_t *entry, const json_t *named, bool is_in_use);

struct claim_notice {
	const char *reason; /* NULL = all is well, or unknown */
	char message[512];
};

/* `volume` is one of the cluster's in `status`, the result of "xbd status". */
struct claim_notice claims_judge(const json_t *status, const json_t *volume);

#endif
