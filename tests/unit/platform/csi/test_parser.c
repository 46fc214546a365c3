/* SPDX-License-Identifier: BSD-2-Clause */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/mount.h>

#include "platform/csi/mount_options.h"
#include "platform/csi/names.h"
#include "platform/csi/parameters.h"
#include "platform/csi/request.h"

static bool is_accepted(const void *bytes, size_t size)
{
	const char *why;
	ProtobufCMessage *m = request_parse(&csi__create__descriptor, bytes, size, &why);
	bool accepted = m;

	protobuf_c_message_free_unpacked(m, NULL);
	return accepted;
}

#define ACCEPTS(literal) is_accepted(literal, sizeof(literal) - 1)

static void malformed_messages_are_refused(void **state)
{
	assert_true(ACCEPTS(""));
	assert_true(ACCEPTS("\x0a\x01v\x1a\x05\x12\x03\x0a\x01x"));
	assert_true(ACCEPTS("\x7a\x01\x00")); /* an unknown field */
	assert_false(ACCEPTS("\x0a\x02v"));
	assert_false(ACCEPTS("\x1a\x02\x12\x03\x0a\x01x")); /* longer than its parent */
	assert_false(ACCEPTS("\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"));
	assert_false(ACCEPTS("\x08\x01")); /* the name as a number */
	assert_false(ACCEPTS("\x0a\x02v\x00"));
	assert_false(ACCEPTS("\x1a\x05\x12\x03\x0a\x01\x00"));
}

static void limits_are_exact(void **state)
{
	uint8_t bytes[REQUEST_STRING_MAX + 4];

	memset(bytes, 'v', sizeof(bytes));
	bytes[0] = 0x0a;
	bytes[1] = 0x80;
	bytes[2] = REQUEST_STRING_MAX >> 7;
	assert_true(is_accepted(bytes, REQUEST_STRING_MAX + 3));
	bytes[1]++;
	assert_false(is_accepted(bytes, REQUEST_STRING_MAX + 4));
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = i % 2 ? 0 : 0x22; /* empty parameters */
	assert_true(is_accepted(bytes, 2ul * REQUEST_FIELDS_MAX));
	assert_false(is_accepted(bytes, 2ul * REQUEST_FIELDS_MAX + 2));
}

static void mapped_names_are_stable_and_distinct(void **state)
{
	struct name mapped = name_map("a b"), again = name_map(mapped.text),
		    other = name_map("a/b");
	struct name kept = name_map("pvc-1"), reserved = name_map(CLONE_PREFIX "1");

	assert_string_equal(kept.text, "pvc-1");
	assert_string_equal(mapped.text, "ab_c8687a08aa5d6ed2044328fa6a697ab8");
	assert_string_not_equal(again.text, mapped.text);
	assert_string_not_equal(other.text, mapped.text);
	assert_false(name_is_clone_source(reserved.text));
}

static int64_t choose(int64_t required, int64_t limit, int64_t least)
{
	Csi__Range range = {.required_bytes = required, .limit_bytes = limit};
	struct call c = {0};
	int64_t size;
	int code = range_choose(&c, &range, least, &size);

	return code ? -code : size;
}

static void sizes_are_whole_blocks_within_the_range(void **state)
{
	assert_int_equal(choose(0, 0, 0), 1 << 30);
	assert_int_equal(choose(1, 0, 0), 4096);
	assert_int_equal(choose(0, 9000, 0), 8192);
	assert_int_equal(choose(1, 0, 8192), 8192);
	assert_int_equal(choose(0, 100, 0), -GRPC_OUT_OF_RANGE);
	assert_int_equal(choose(4097, 8191, 0), -GRPC_OUT_OF_RANGE);
	assert_int_equal(choose(INT64_MAX, 0, 0), -GRPC_OUT_OF_RANGE);
	assert_int_equal(choose(-1, 0, 0), -GRPC_INVALID_ARGUMENT);
}

static void check_options(char *first, char *second, unsigned long flags, const char *data)
{
	Csi__Mount mount = {
		.fs_type = "xfs", .n_mount_flags = 2, .mount_flags = (char *[]){first, second}};
	Csi__Number mode = {.value = SINGLE_NODE_WRITER};
	Csi__Capability capability = {.mount = &mount, .access_mode = &mode};
	struct mount_options o;

	assert_int_equal(mount_options_parse(&capability, &o), data != NULL);
	if (!data)
		return;
	assert_int_equal(o.flags, flags);
	assert_string_equal(o.data, data);
	mode.value = SINGLE_NODE_READER_ONLY;
	assert_true(mount_wants_read_only(&capability));
}

static void mount_options_are_those_of_mount(void **state)
{
	char large[MOUNT_DATA_MAX] = "";

	check_options("noatime,nodiscard", "nodiratime", MS_NOATIME | MS_NODIRATIME,
		      "discard,nouuid,nodiscard");
	check_options("_netdev,nofail,,defaults", "x-systemd.automount", 0, "discard,nouuid");
	check_options("ro,noatime,sync", "rw,relatime,async", MS_RELATIME, "discard,nouuid");
	check_options("users,exec", "usrquota,r", MS_NOSUID | MS_NODEV,
		      "discard,nouuid,usrquota,r");
	check_options("context=\"a:c1,ro,c2\"", "ro", MS_RDONLY,
		      "discard,nouuid,context=\"a:c1,ro,c2\"");
	memset(large, 'a', sizeof(large) - strlen("discard,nouuid,"));
	check_options(large, "", 0, NULL);
}

static void count_request(void *ctx, const struct grpc_request *r)
{
	assert_string_equal(r->path, "/m");
	++*(unsigned *)ctx;
}

static void send_frame(struct grpc *g, uint8_t type, uint8_t flags, unsigned stream,
		       const void *payload, uint8_t size)
{
	const uint8_t header[] = {
		0, 0, size, type, flags, 0, 0, (uint8_t)(stream >> 8), (uint8_t)stream};

	assert_true(grpc_receive(g, header, sizeof(header)) && grpc_receive(g, payload, size));
}

/* Returns how many of these calls reach a method. None gets a reply. */
static unsigned send_calls(unsigned n, const char *body, uint8_t size)
{
	/* POST, http, the path, and an authority that is a socket's path */
	static const char headers[] = "\x83\x86\x04\x02/m\x01\x04/a b";
	static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
	unsigned count = 0;
	struct grpc *g = grpc_new(count_request, &count);

	assert_true(grpc_receive(g, (const uint8_t *)preface, sizeof(preface) - 1));
	send_frame(g, 4, 0, 0, "", 0);
	for (unsigned i = 0; i < n; i++) {
		send_frame(g, 1, 4, 2 * i + 1, headers, sizeof(headers) - 1);
		send_frame(g, 0, 1, 2 * i + 1, body, size);
	}
	grpc_free(g);
	return count;
}

static void only_whole_plain_messages_reach_a_method(void **state)
{
	assert_int_equal(send_calls(1, "\0\0\0\0\1x", 6), 1);
	assert_int_equal(send_calls(1, "\0\0\0\0\2x", 6), 0);
	assert_int_equal(send_calls(1, "\0\0\0\0\0x", 6), 0);
	assert_int_equal(send_calls(1, "\1\0\0\0\1x", 6), 0);
	assert_int_equal(send_calls(1, "", 0), 0);
	assert_int_equal(send_calls(GRPC_STREAMS_MAX + 9, "\0\0\0\0\0", 5), GRPC_STREAMS_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(malformed_messages_are_refused),
		cmocka_unit_test(limits_are_exact),
		cmocka_unit_test(mapped_names_are_stable_and_distinct),
		cmocka_unit_test(sizes_are_whole_blocks_within_the_range),
		cmocka_unit_test(mount_options_are_those_of_mount),
		cmocka_unit_test(only_whole_plain_messages_reach_a_method),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
