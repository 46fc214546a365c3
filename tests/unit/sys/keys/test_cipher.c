/* SPDX-License-Identifier: BSD-2-Clause */
/* Encryption at rest: blocks, key slots, and the sources of a wrapping key. */
#include <errno.h>
#include <openssl/evp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/io/clock.h"
#include "sys/keys/cipher.h"

#define TEXT_KEY "0123456789abcdef0123456789abcdef"

static char dir[] = "/tmp/xbd-cipher.XXXXXX", file[64], why[512];

static void run_aes(const uint8_t *key, uint8_t unit[16])
{
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int len;

	assert_int_equal(EVP_EncryptInit_ex(ctx, EVP_aes_256_ecb(), NULL, key, NULL), 1);
	assert_int_equal(EVP_EncryptUpdate(ctx, unit, &len, unit, 16), 1);
	EVP_CIPHER_CTX_free(ctx);
}

/* XTS from its definition, on plain AES. */
static void run_reference_xts(const struct volume_key *key, uint64_t block, uint8_t *data)
{
	uint8_t tweak[16] = {0};

	for (unsigned i = 0; i < 8; i++)
		tweak[i] = (uint8_t)(block >> 8 * i);
	run_aes(key->b + 32, tweak);
	for (uint8_t *unit = data; unit < data + XBD_BLOCK_SIZE; unit += 16) {
		uint8_t carry = tweak[15] >> 7 ? 0x87 : 0;

		for (unsigned i = 0; i < 16; i++)
			unit[i] ^= tweak[i];
		run_aes(key->b, unit);
		for (unsigned i = 16; i-- > 0;) {
			unit[i] ^= tweak[i];
			tweak[i] = (uint8_t)(tweak[i] << 1 ^ (i ? tweak[i - 1] >> 7 : carry));
		}
	}
}

static void blocks_are_aes_256_xts_with_the_block_number_as_tweak(void **state)
{
	static const uint64_t blocks[] = {0, 1, 255, 0x123456789a, 1};
	uint8_t plain[XBD_BLOCK_SIZE], expected[XBD_BLOCK_SIZE], got[XBD_BLOCK_SIZE];
	struct volume_key key;
	struct cipher *c;

	assert_int_equal(volume_key_generate(&key), 0);
	c = cipher_new(&key);
	assert_non_null(c);
	for (unsigned i = 0; i < sizeof(plain); i++)
		plain[i] = (uint8_t)(i * 7 + i / 256);
	for (unsigned i = 0; i < sizeof(blocks) / sizeof(blocks[0]); i++) {
		memcpy(expected, plain, sizeof(plain));
		run_reference_xts(&key, blocks[i], expected);
		cipher_run(c, true, blocks[i], plain, got);
		assert_memory_equal(got, expected, sizeof(got));
		cipher_run(c, false, blocks[i], got, got);
		assert_memory_equal(got, plain, sizeof(got));
	}
	cipher_free(c);
}

static void each_wrapping_key_opens_only_its_slot(void **state)
{
	const struct wrapping_key by[] = {{"a", 32}, {"b", 32}, {"a", 33}};
	struct xbd_book_keys keys = {.nslots = 2};
	struct volume_key key, got;

	assert_int_equal(volume_key_generate(&key), 0);
	for (int i = 0; i < 2; i++)
		assert_int_equal(volume_key_wrap(&key, &by[i], &keys.slot[i]), 0);
	assert_memory_not_equal(keys.slot[0].salt, keys.slot[1].salt, sizeof(keys.slot[0].salt));
	for (int i = 0; i < 2; i++) {
		assert_int_equal(volume_key_unwrap(&got, &by[i], keys.slot, keys.nslots), i);
		assert_memory_equal(&got, &key, sizeof(key));
	}
	assert_int_equal(volume_key_unwrap(&got, &by[2], keys.slot, keys.nslots), -EKEYREJECTED);
	keys.nslots = 1;
	assert_int_equal(volume_key_unwrap(&got, &by[1], keys.slot, keys.nslots), -EKEYREJECTED);
}

static void a_slot_with_any_damaged_byte_yields_no_key(void **state)
{
	const struct wrapping_key by = {TEXT_KEY, 32};
	struct xbd_book_keys keys = {.nslots = 1};
	uint8_t *bytes = (uint8_t *)&keys.slot[0];
	struct volume_key key;

	assert_int_equal(volume_key_generate(&key), 0);
	assert_int_equal(volume_key_wrap(&key, &by, &keys.slot[0]), 0);
	for (unsigned i = 0; i < sizeof(keys.slot[0]); i++) {
		bytes[i] ^= 1;
		assert_int_equal(volume_key_unwrap(&key, &by, keys.slot, keys.nslots),
				 -EKEYREJECTED);
		assert_memory_equal(&key, &(struct volume_key){{0}}, sizeof(key));
		bytes[i] ^= 1;
	}
	assert_int_equal(volume_key_unwrap(&key, &by, keys.slot, keys.nslots), 0);
}

static void write_key(const char *text, mode_t mode)
{
	FILE *f = fopen(file, "w");

	assert_non_null(f);
	fputs(text, f);
	assert_int_equal(fclose(f), 0);
	assert_int_equal(chmod(file, mode), 0);
}

static void expect_key(const char *path, const char *command, const char *volume, const char *text)
{
	const struct key_source source = {path, command, volume, {{0xab}}};
	struct wrapping_key k;

	assert_int_equal(wrapping_key_load(&k, &source, why, sizeof(why)), 0);
	assert_int_equal(k.len, strlen(text));
	assert_memory_equal(k.b, text, k.len);
}

static void expect_refusal(const char *command, int err, const char *reason)
{
	const struct key_source source = {dir, command, "vol0"};
	struct wrapping_key k;

	assert_int_equal(wrapping_key_load(&k, &source, why, sizeof(why)), err);
	assert_non_null(strstr(why, reason));
}

static void a_key_file_is_found_by_path_or_directory_and_loses_its_line_end(void **state)
{
	write_key(TEXT_KEY "\r\n", 0640);
	expect_key(file, "", "other", TEXT_KEY);
	expect_key(dir, "", "vol0", TEXT_KEY);
	assert_true(wrapping_key_has_file(&(struct key_source){dir, "", "vol0"}));
	assert_false(wrapping_key_has_file(&(struct key_source){dir, "", "other"}));
}

static void missing_short_and_public_key_files_are_refused(void **state)
{
	unlink(file);
	expect_refusal("", -ENOKEY, "does not exist");
	write_key(&TEXT_KEY[1], 0600);
	expect_refusal("", -EINVAL, "is not a key");
	write_key(TEXT_KEY, 0604);
	expect_refusal("", -EACCES, "chmod 600");
}

/* But a binary key of the minimum length may happen to end like a line. */
static void line_ends_do_not_make_a_short_key_long_enough(void **state)
{
	expect_refusal("yes '' | head -n 40", -EINVAL, "is not a key");
	expect_refusal("echo password; yes '' | head -n 40", -EINVAL, "is not a key");
	write_key("0123456789abcdef0123456789abcde\n", 0600);
	expect_key(file, "", "vol0", "0123456789abcdef0123456789abcde");
}

static void a_key_command_gets_the_name_and_uuid_as_data(void **state)
{
	expect_key(file, "echo \"$XBD_VOLUME\" $XBD_VOLUME_UUID", "a; $(b)",
		   "a; $(b) ab000000-0000-0000-0000-000000000000");
}

static void failing_and_endless_key_commands_are_refused(void **state)
{
	expect_refusal("echo " TEXT_KEY "; exit 3", -ENOKEY, "exit status 3");
	expect_refusal("echo " TEXT_KEY "; kill -KILL $$", -ENOKEY, "signal 9");
	expect_refusal("true", -EINVAL, "is not a key");
	expect_refusal("yes", -EINVAL, "is not a key");
}

static void a_key_command_that_hangs_times_out_with_or_without_its_output(void **state)
{
	const char *commands[] = {"sleep 10", "echo " TEXT_KEY "; exec >&-; sleep 10"};

	for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
		const struct key_source source = {dir, commands[i], "vol0", .timeout_ms = 200};
		int64_t start_ms = clock_now_ms();
		struct wrapping_key k;

		assert_int_equal(wrapping_key_load(&k, &source, why, sizeof(why)), -ENOKEY);
		assert_non_null(strstr(why, "did not finish within"));
		assert_in_range(clock_now_ms() - start_ms, 200, 9000);
		assert_int_equal(waitpid(-1, NULL, WNOHANG), -1); /* no child is left */
	}
	expect_key(dir, "echo " TEXT_KEY "; exec >&-; sleep 0.1", "vol0", TEXT_KEY);
	expect_refusal("echo " TEXT_KEY "; exec >&-; sleep 0.1; exit 3", -ENOKEY, "exit status 3");
}

static bool is_form_of(const char *text, size_t len, const char *form)
{
	struct wrapping_key k = {.len = len}, other;

	memcpy(k.b, text, len);
	for (unsigned i = 0; wrapping_key_respell(&k, i, &other); i++)
		if (other.len == strlen(form) && !memcmp(other.b, form, other.len))
			return true;
	return false;
}
#define IS_FORM_OF(text, form) is_form_of(text, sizeof(text) - 1, form)
#define BOM		       "\xef\xbb\xbf"

static void an_edited_key_keeps_its_bytes_and_has_other_forms(void **state)
{
	char wide[2 * sizeof(TEXT_KEY)] = "\xff\xfe";

	write_key(BOM TEXT_KEY " \r\n", 0600);
	expect_key(file, "", "vol0", BOM TEXT_KEY " ");
	assert_true(IS_FORM_OF(BOM " " TEXT_KEY " \t", TEXT_KEY));
	assert_true(IS_FORM_OF(TEXT_KEY "\r\nmore", TEXT_KEY "\nmore"));
	assert_true(IS_FORM_OF(TEXT_KEY, BOM TEXT_KEY));
	assert_true(IS_FORM_OF(TEXT_KEY, TEXT_KEY " "));
	for (size_t i = 0; i < strlen(TEXT_KEY); i++)
		wide[2 + 2 * i] = TEXT_KEY[i];
	assert_true(is_form_of(wide, sizeof(wide), TEXT_KEY));
	assert_false(IS_FORM_OF(TEXT_KEY "\x01 ", TEXT_KEY "\x01"));
	assert_false(IS_FORM_OF("short                            ", "short"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(blocks_are_aes_256_xts_with_the_block_number_as_tweak),
		cmocka_unit_test(each_wrapping_key_opens_only_its_slot),
		cmocka_unit_test(a_slot_with_any_damaged_byte_yields_no_key),
		cmocka_unit_test(a_key_file_is_found_by_path_or_directory_and_loses_its_line_end),
		cmocka_unit_test(missing_short_and_public_key_files_are_refused),
		cmocka_unit_test(line_ends_do_not_make_a_short_key_long_enough),
		cmocka_unit_test(a_key_command_gets_the_name_and_uuid_as_data),
		cmocka_unit_test(failing_and_endless_key_commands_are_refused),
		cmocka_unit_test(a_key_command_that_hangs_times_out_with_or_without_its_output),
		cmocka_unit_test(an_edited_key_keeps_its_bytes_and_has_other_forms),
	};
	int failed;

	if (!mkdtemp(dir))
		return 1;
	snprintf(file, sizeof(file), "%s/vol0", dir);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	unlink(file);
	rmdir(dir);
	return failed;
}
