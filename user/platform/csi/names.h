/* SPDX-License-Identifier: BSD-2-Clause */
/* Maps the platform's names to those of volumes and snapshots. Sans-I/O. */
#ifndef XBD_CSI_NAMES_H
#define XBD_CSI_NAMES_H

#include "base/name.h"

#define DRIVER_NAME	"csi.xbd"
#define MEMBER_LABEL	DRIVER_NAME "/member" /* the topology key */
#define NODE_ID_PREFIX	"xbd/"		      /* followed by the host's name */
#define CLONE_PREFIX	"csi-clone-" /* of the snapshot that exists while a volume is cloned */
#define SNAPSHOT_ID_MAX (2 * XBD_NAME_MAX + 2) /* "VOLUME@NAME" with its NUL */

struct name {
	char text[XBD_NAME_MAX + 1];
};

bool name_is_valid(const char *text);
/* The text itself if xbd can take it, or else its beginning and a hash. Must never change. */
struct name name_map(const char *text);
/* The temporary snapshot from which this volume is cloned. */
struct name name_clone_source(const char *volume);
bool name_is_clone_source(const char *snapshot);
/* The host's name. NULL if no instance of the driver can have reported this ID. */
const char *name_of_node_id(const char *id);
/* Splits "VOLUME@NAME". Returns false unless both are valid names. */
bool name_split(const char *id, struct name *volume, struct name *snapshot);

#endif
