/* SPDX-License-Identifier: BSD-2-Clause */
#ifndef XBD_HOST_NAME_H
#define XBD_HOST_NAME_H

#define HOST_NAME_BYTES 256u

struct xbd_conf;

/* This host's name, as in lists of standbys. It is in `conf`, or else in `system`. */
const char *host_name_find(const struct xbd_conf *conf, char system[HOST_NAME_BYTES]);

#endif
