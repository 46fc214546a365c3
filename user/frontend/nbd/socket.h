/* SPDX-License-Identifier: BSD-2-Clause */
/* Sockets to listen on. The functions that open one return a descriptor or a negative errno, with
 * the reason in words in `why` (NBD_WHY bytes). */
#ifndef XBD_NBD_SOCKET_H
#define XBD_NBD_SOCKET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

/* The file of a Unix socket. */
struct nbd_socket_file {
	char path[108];
	dev_t dev;
	ino_t ino;
};

/* Who may connect, besides the owner. */
struct nbd_socket_access {
	mode_t mode; /* 0 = 0660 */
	gid_t group; /* (gid_t)-1 = that of the process */
};

/*
 * access: NULL = mode 0660. A socket file that nobody listens on is replaced; the directory is
 * locked meanwhile, so two servers that start at once cannot both take it.
 */
int nbd_socket_listen_unix(const char *path, const struct nbd_socket_access *access,
			   struct nbd_socket_file *file, char *why);
/* Remove the file, if it is still the one that was made. */
void nbd_socket_remove_file(const struct nbd_socket_file *file);

/* Can only this machine reach the address? */
bool nbd_address_is_loopback(const struct sockaddr_storage *addr);
/* IPv4 or IPv6. *port: the port in use. */
int nbd_socket_listen_tcp(const struct sockaddr_storage *addr, uint16_t *port, char *why);

#endif
