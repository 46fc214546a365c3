/* SPDX-License-Identifier: BSD-2-Clause */
/* Direct reads through the kernel. The test stands for the node, and offers one table page. */
#include <sys/mman.h>

#include "sys/net/attach/direct_offer.h"
#include "tests/unit/sys/io/disk_rig.h"
#include "volume/local_disk.h"

#define EPOCH 3u
#define BYTES ((size_t)XBD_OP_BLOCKS * XBD_BLOCK_SIZE)

static struct direct_fds offer;
static struct shared_tables tables;
static struct local_disk *local;
static int node_lifeline;
static enum result { PENDING, ANSWERED, REFUSED } result;
static uint8_t answer[BYTES];

bool direct_offer_find(const struct xbd_uuid *store, struct direct_fds *out)
{
	*out = offer;
	return true;
}

static void share_tables(void)
{
	offer.memory = memfd_create("tables", MFD_CLOEXEC);
	assert_int_equal(ftruncate(offer.memory, (off_t)shared_bytes(1)), 0);
	tables = shared_lay_out(
		mmap(NULL, shared_bytes(1), PROT_READ | PROT_WRITE, MAP_SHARED, offer.memory, 0),
		1);
	*tables.head = (struct shared_head){.holder = 1,
					    .layout = SHARED_LAYOUT,
					    .frames = 1,
					    .store = {{1}},
					    .slots = XBD_OP_BLOCKS};
	tables.gate[0] = shared_gate(EPOCH, 0);
	tables.frame[0] = (struct shared_frame){.turn = 1, .key = shared_key(0, 0)};
	tables.bucket[0][0] = 1;
	for (uint32_t i = 0; i < XBD_OP_BLOCKS; i++)
		entry_pack(&(struct entry){.slot = i + 1, .ver = XBD_VER(EPOCH, 1)},
			   &tables.page[0].entry[i]);
}

static void handle_end(void *ctx)
{
	fail_msg("the offer has not ended");
}

static void start_reader(int disk_fd)
{
	const char *why;
	int lifeline[2];

	assert_int_equal(pipe2(lifeline, O_CLOEXEC), 0);
	offer = (struct direct_fds){.disk = disk_fd, .lifeline = lifeline[0]};
	node_lifeline = lifeline[1];
	share_tables();
	local = local_disk_open(&tables.head->store, &why);
	assert_non_null(local);
	assert_true(local_disk_start(local, &loop, handle_end, &loop));
}

static void stop_reader(void)
{
	local_disk_close(local, true);
	close(node_lifeline);
	munmap(tables.head, shared_bytes(1));
}

static void take_result(const struct local_reader *to, const struct xbd_send *request,
			const struct xbd_send *data)
{
	assert_int_equal(result, PENDING);
	result = data ? ANSWERED : REFUSED;
	if (data)
		memcpy(answer, data->body, BYTES);
}

static enum result read_all(void)
{
	const struct xbd_send request = {
		.type = XBD_T_READ, .count = XBD_OP_BLOCKS, .ver = XBD_VER(EPOCH, 2)};

	result = PENDING;
	while (!local_disk_read(local, &request, &(struct local_reader){take_result}))
		loop_update_clock(&loop); /* a sample for the node, or a pause */
	while (result == PENDING)
		assert_int_equal(loop_turn(&loop, true), 0);
	assert_int_equal(loop.disk_requests, 0);
	return result;
}

static void replace_disk(const char *name, int flags)
{
	int fd = open(name, flags | O_CLOEXEC);

	assert_int_equal(dup2(fd, offer.disk), offer.disk);
	close(fd);
}

static void close_store(void)
{
	io_disk_close(disk);
	disk = NULL;
}

/* The buffer still has the blocks of the read before, and their checksums may fit. */
static void a_failed_or_short_read_gives_no_data(void **state)
{
	close_store();
	start_reader(open("/dev/zero", O_RDONLY | O_CLOEXEC));
	assert_int_equal(read_all(), ANSWERED);
	replace_disk("/dev/zero", O_WRONLY);
	assert_int_equal(read_all(), REFUSED);
	assert_non_null(local_disk_explain(local));
	replace_disk("/dev/null", O_RDONLY);
	assert_int_equal(read_all(), REFUSED);
	replace_disk("/dev/zero", O_RDONLY);
	assert_int_equal(read_all(), ANSWERED);
	assert_null(local_disk_explain(local));
	stop_reader();
}

/* Returns the former one. */
static unsigned set_request_limit(const char *device, unsigned kib)
{
	char attr[96], former[16] = "";
	int fd;

	snprintf(attr, sizeof(attr), "/sys/block%s/queue/max_sectors_kb", strrchr(device, '/'));
	fd = open(attr, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		skip();
	assert_true(pread(fd, former, sizeof(former) - 1, 0) > 0 && dprintf(fd, "%u", kib) > 0);
	close(fd);
	return (unsigned)strtoul(former, NULL, 10);
}

static void a_read_beyond_the_limits_of_the_device_is_divided(void **state)
{
	uint8_t *blocks = buffer(BYTES, 1);
	struct disk_limits before, lowered;
	enum result divided;
	char name[32];
	unsigned kib;
	int fd;

	assert_int_equal(run(DISK_WRITE, DISK_FUA, 0, BYTES, blocks), 0);
	close_store();
	if (!make_device(name, sizeof(name))) {
		free(blocks);
		skip();
	}
	before = io_disk_read_limits(disk);
	fd = io_disk_open_again(disk);
	kib = set_request_limit(name, 24);
	lowered = io_disk_read_limits(disk);
	close_store();
	start_reader(fd);
	tables.head->limits = lowered;
	divided = read_all();
	set_request_limit(name, kib); /* it outlives this use of the loop device */
	assert_int_equal(lowered.bytes, 24 << 10);
	assert_int_equal(divided, ANSWERED);

	memcpy(blocks, answer, BYTES);
	tables.head->limits = before;
	assert_int_equal(read_all(), ANSWERED);
	assert_memory_equal(blocks, answer, BYTES);
	stop_reader();
	free(blocks);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_failed_or_short_read_gives_no_data),
		T(a_read_beyond_the_limits_of_the_device_is_divided),
	};

	dir = getenv("TMPDIR") ?: "/var/tmp";
	return cmocka_run_group_tests(tests, NULL, NULL);
}
