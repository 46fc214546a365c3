/* SPDX-License-Identifier: BSD-2-Clause */
/* Usage: test_messages PARCEL. Its text is from version 0.1.5, with two clients that have written.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/block/device.h"
#include "serve/export/messages.h"
#include "serve/frontend/channel_state.h"
#include "sys/config/uuid.h"

#define BYTES (256u << 20)

static json_t *released;
static uint32_t written;

static uint32_t find_last_written(const void *ctx, uint32_t shard)
{
	return shard ? written : 0;
}

static struct writer_record *read_parked(void)
{
	struct xbd_uuid volume;
	struct parked parked;
	struct cargo cargo;

	assert_true(cargo_read(&cargo, released));
	assert_true(parked_read(&parked, cargo.parked));
	assert_int_equal(xbd_uuid_parse(parked.uuid, &volume), 0);
	return writer_restore(&volume, parked.epochs, 0);
}

static json_t *copy_channel(unsigned connection)
{
	const json_t *entry = json_array_get(json_object_get(released, "connections"), connection);

	return json_deep_copy(
		json_object_get(json_object_get(entry, "device") ?: entry, "channel"));
}

/* While this host owns the volume. */
static bool is_fenced(const json_t *state, const struct writer_record *parked)
{
	struct blk blk = {.history = {.volume = parked->volume,
				      .is_known = true,
				      .nshards = 2,
				      .last_written = find_last_written}};
	struct blk_channel ch = {.blk = &blk, .size = 2 * BYTES};

	channel_state_restore(&ch, state, parked);
	assert_true(ch.wrote);
	assert_true(ch.fenced || ch.size == BYTES);
	return ch.fenced;
}

static void the_released_news_is_read(void **state)
{
	struct connection c;
	struct cargo cargo;
	struct news news;

	assert_true(news_read(&news, released));
	assert_int_equal(news.format, MESSAGE_FORMAT);
	assert_int_equal(message_find_kind(news_words, NEWS_KINDS, news.word), NEWS_RETURNED);
	assert_string_equal(news.volume, "vol0");
	assert_true(cargo_read(&cargo, released));
	assert_true(cargo.keeps_device);
	assert_true(connection_read(&c, json_array_get(cargo.connections, 1)));
	assert_string_equal(c.protocol, "vhost-user");
}

static void released_writers_are_judged_by_every_shard(void **state)
{
	struct writer_record *parked = read_parked();

	for (unsigned connection = 0; connection < 2; connection++) {
		json_auto_t *channel = copy_channel(connection);

		written = 2;
		assert_false(is_fenced(channel, parked));
		written = 3;
		assert_true(is_fenced(channel, parked));
	}
	free(parked);
}

static void an_incomplete_channel_is_fenced(void **state)
{
	static const char *const required[] = {"size", "wrote", "fenced"};
	struct writer_record *parked = read_parked();

	written = 2;
	for (unsigned i = 0; i < 3; i++) {
		json_auto_t *channel = copy_channel(0);

		json_object_set_new(channel, required[i], json_string("no"));
		assert_true(is_fenced(channel, parked));
		json_object_del(channel, required[i]);
		assert_true(is_fenced(channel, parked));
	}
	assert_true(is_fenced(NULL, parked));
	free(parked);
}

static void a_writer_that_waits_keeps_its_own_record(void **state)
{
	struct writer_record *parked = read_parked(), *older = writer_copy(parked);
	struct blk_channel ch = {.size = BYTES, .wrote = true, .writer = older};
	json_auto_t *saved = NULL;

	older->epoch[1] = 1;
	saved = channel_state_save(&ch);
	written = 1;
	assert_false(is_fenced(saved, parked));
	written = 2;
	assert_true(is_fenced(saved, parked));
	free(older);
	free(parked);
}

static void a_partial_record_is_old(void **state)
{
	json_auto_t *channel = copy_channel(0), *epochs = json_pack("[i]", 2);
	struct writer_record *parked = writer_restore(&(struct xbd_uuid){{1}}, epochs, 2);

	written = 0;
	assert_true(is_fenced(channel, parked));
	free(parked);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_released_news_is_read),
		cmocka_unit_test(released_writers_are_judged_by_every_shard),
		cmocka_unit_test(an_incomplete_channel_is_fenced),
		cmocka_unit_test(a_writer_that_waits_keeps_its_own_record),
		cmocka_unit_test(a_partial_record_is_old),
	};

	released = argc == 2 ? json_load_file(argv[1], 0, NULL) : NULL;
	if (!released)
		return 2;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
