/* SPDX-License-Identifier: BSD-2-Clause */
/* Sockets to listen on. The functions that open one return a descriptor or a negative errno, with
 * the reason in words in `why` (NBD_WHY bytes). */
#ifndef XBD_NBD_SOCKET_H
#define XBD_NBD_SOCKET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "sys/io/unix.h"

#define NBD_HOST_TEXT 46

/* Can only this machine reach the address? */
bool nbd_address_is_loopback(const struct sockaddr_storage *addr);
/* Without the port. An IPv4 client of an IPv6 socket has its IPv4 address. */
void nbd_address_format(const struct sockaddr_storage *addr, char host[NBD_HOST_TEXT]);
/* IPv4 or IPv6. *port: the port in use. */
int nbd_socket_listen_tcp(const struct sockaddr_storage *addr, uint16_t *port, char *why);

#endif
