/* SPDX-License-Identifier: BSD-2-Clause */
/* Decodes a request, within limits that protobuf-c does not have. Sans-I/O. */
#ifndef XBD_CSI_REQUEST_H
#define XBD_CSI_REQUEST_H

#include <protobuf-c/protobuf-c.h>

#define REQUEST_FIELDS_MAX 1024u /* in all nested messages together */
#define REQUEST_STRING_MAX 4096u

/* For protobuf_c_message_free_unpacked(). NULL = refused, with a static reason in *why. */
ProtobufCMessage *request_parse(const ProtobufCMessageDescriptor *type, const uint8_t *bytes,
				size_t size, const char **why);

#endif
