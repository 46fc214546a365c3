/* SPDX-License-Identifier: BSD-2-Clause */
/* Sockets to listen on. The functions that open one return a descriptor or a negative errno, with
 * the reason in words in `why` (NBD_WHY bytes). */
#ifndef XBD_NBD_SOCKET_H
#define XBD_NBD_SOCKET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "sys/io/unix.h"

/* Can only this machine reach the address? */
bool nbd_address_is_loopback(const struct sockaddr_storage *addr);
/* IPv4 or IPv6. *port: the port in use. */
int nbd_socket_listen_tcp(const struct sockaddr_storage *addr, uint16_t *port, char *why);

#endif
