/* SPDX-License-Identifier: BSD-2-Clause */
#include "platform/csi/request.h"

#include <stdbool.h>
#include <string.h>

#define DEPTH_MAX 8u /* more than csi.proto has */

static const char malformed[] = "the request is not a valid protobuf message";

struct level {
	const ProtobufCMessageDescriptor *type;
	const uint8_t *end;
};

static bool read_varint(const uint8_t **at, const uint8_t *end, uint64_t *value)
{
	*value = 0;
	for (unsigned shift = 0; shift < 64 && *at < end; shift += 7) {
		uint8_t byte = *(*at)++;

		*value |= (uint64_t)(byte & 0x7f) << shift;
		if (!(byte & 0x80))
			return true;
	}
	return false;
}

/* Leaves *at before the field's remaining *size bytes. */
static bool read_field(const uint8_t **at, const uint8_t *end, uint64_t *tag, uint64_t *size)
{
	uint64_t value;

	*size = 0;
	if (!read_varint(at, end, tag) || *tag > UINT32_MAX)
		return false;
	switch (*tag & 7) {
	case PROTOBUF_C_WIRE_TYPE_VARINT:
		return read_varint(at, end, &value);
	case PROTOBUF_C_WIRE_TYPE_64BIT:
		*size = 8;
		break;
	case PROTOBUF_C_WIRE_TYPE_32BIT:
		*size = 4;
		break;
	case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
		if (!read_varint(at, end, size))
			return false;
		break;
	default:
		return false;
	}
	return *size <= (uint64_t)(end - *at);
}

static const char *check_limits(const ProtobufCMessageDescriptor *type, const uint8_t *at,
				size_t total)
{
	struct level stack[DEPTH_MAX] = {{type, at + total}}, *top = stack;
	const ProtobufCFieldDescriptor *field;
	uint64_t tag, size;

	for (unsigned fields = 0; at < stack->end; fields++) {
		while (top > stack && at == top->end)
			top--;
		if (fields == REQUEST_FIELDS_MAX)
			return "the request has too many fields";
		if (!read_field(&at, top->end, &tag, &size))
			return malformed;
		field = protobuf_c_message_descriptor_get_field(top->type, (unsigned)(tag >> 3));
		if (field && field->type == PROTOBUF_C_TYPE_MESSAGE) {
			if (top == stack + DEPTH_MAX - 1)
				return malformed;
			*++top = (struct level){field->descriptor, at + size};
			continue;
		}
		/* protobuf-c would cut a string at a NUL, so two names could become one. */
		if (field && field->type == PROTOBUF_C_TYPE_STRING &&
		    (size > REQUEST_STRING_MAX || memchr(at, 0, size)))
			return "a string of the request is too long or contains NUL";
		at += size;
	}
	return NULL;
}

ProtobufCMessage *request_parse(const ProtobufCMessageDescriptor *type, const uint8_t *bytes,
				size_t size, const char **why)
{
	*why = check_limits(type, bytes, size);
	if (*why)
		return NULL;
	*why = malformed;
	return protobuf_c_message_unpack(type, NULL, size, bytes);
}
