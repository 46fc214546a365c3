/* SPDX-License-Identifier: BSD-2-Clause */
/* The vhost-user server on a real socket, with real shared memory. It runs only when it is woken.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/time.h"
#include "engine/block/memory.h"
#include "serve/frontend/vhost/server.h"

#define RING	  1024u
#define DATA_AT	  (1u << 20)
#define RAM_BYTES (64u << 20)
#define AT(field) offsetof(struct ram, field)

struct ram {
	struct vring_desc desc[RING], table[RING][3];
	struct {
		uint16_t flags, idx, ring[RING], event, padding;
	} avail;
	struct {
		uint16_t flags, idx;
		struct vring_used_elem ring[RING];
	} used;
	struct virtio_blk_outhdr header;
	uint8_t status;
};

static char warning[256];
static struct loop loop;
static struct loop_tasks tasks;
static struct loop_task task;
static struct memory memory;
static struct blk blk;
static struct vhost_server *server;
static struct ram *ram;
static int client, ram_fd, kick;

static void run_server(struct loop_task *t)
{
	blk_run(&blk);
	vhost_server_run(server);
	if (vhost_server_has_work(server) || blk_has_work(&blk))
		loop_task_wake(t);
}

static void turn(bool may_sleep)
{
	assert_int_equal(loop_receive(&loop, may_sleep), 0);
	loop_tasks_run(&tasks);
}

static void settle(void)
{
	for (unsigned i = 0; i < 4 || loop_tasks_are_ready(&tasks); i++) {
		assert_true(i < 100);
		turn(false);
		if (memory_run(&memory, RING))
			loop_task_wake(&task);
	}
}

static void send_message(uint32_t type, union vhost_payload payload, int fd)
{
	const struct vhost_header h = {type, VHOST_VERSION, sizeof(payload)};

	assert_int_equal(unix_send(client, &h, sizeof(h), fd), sizeof(h));
	assert_int_equal(unix_send(client, &payload, sizeof(payload), -1), sizeof(payload));
	settle();
}

static void submit_writes(unsigned n)
{
	ram->header.type = VIRTIO_BLK_T_OUT;
	while (n--) {
		uint16_t head = ram->avail.idx++ % RING;
		struct vring_desc *t = ram->table[head];

		t[0] = (struct vring_desc){AT(header), sizeof(ram->header), VRING_DESC_F_NEXT, 1};
		t[1] = (struct vring_desc){DATA_AT, 4096, VRING_DESC_F_NEXT, 2};
		t[2] = (struct vring_desc){AT(status), 1, VRING_DESC_F_WRITE};
		ram->desc[head] = (struct vring_desc){AT(table) + head * sizeof(ram->table[0]),
						      sizeof(ram->table[0]), VRING_DESC_F_INDIRECT};
		ram->avail.ring[head] = head;
	}
	assert_int_equal(eventfd_write(kick, 1), 0);
}

static void keep_warning(const char *text)
{
	snprintf(warning, sizeof(warning), "%s", text);
}

static void open_server(void)
{
	static const uint64_t version;
	const struct vhost_server_config cfg = {.export = {.blk = &blk, .writer_version = &version},
						.task = &task,
						.warn = keep_warning};

	assert_int_equal(loop_init(&loop, 64, 8), 0);
	loop_tasks_init(&tasks, &loop);
	loop_task_init(&task, &tasks, run_server);
	assert_int_equal(memory_init(&memory, 1 << 20, RING), 0);
	assert_int_equal(memory_attach(&memory, &blk, (struct blk_config){.now_ns = &loop.now_ns}),
			 0);
	server = vhost_server_open(&loop, &cfg);
	assert_non_null(server);
}

static int connect_client(void)
{
	struct parcel *p = parcel_new(json_object());
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	json_object_set_new(p->state, "socket", parcel_add_fd(p, ends[1]));
	close(ends[1]);
	vhost_server_adopt(server, p, p->state, NULL);
	parcel_free(p);
	return ends[0];
}

/* Within each test, because cmocka installs its own handler of SIGBUS after the setup. */
static void start(void)
{
	open_server();
	warning[0] = 0;
	client = connect_client();
	ram_fd = memfd_create("guest", 0);
	assert_int_equal(ftruncate(ram_fd, RAM_BYTES), 0);
	ram = mmap(NULL, RAM_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, ram_fd, 0);
	memset((char *)ram + DATA_AT, 7, 4096);
	kick = eventfd(0, 0);
	send_message(VHOST_SET_OWNER, (union vhost_payload){0}, -1);
	send_message(VHOST_ADD_MEM_REG, (union vhost_payload){.memory.region = {{0, RAM_BYTES}}},
		     ram_fd);
	send_message(VHOST_SET_VRING_NUM, (union vhost_payload){.state = {0, RING}}, -1);
	send_message(VHOST_SET_VRING_ADDR,
		     (union vhost_payload){.addr = {0, 0, AT(desc), AT(used), AT(avail)}}, -1);
	send_message(VHOST_SET_VRING_KICK, (union vhost_payload){0}, kick);
	submit_writes(1);
	settle();
	assert_int_equal(ram->used.idx, 1);
	assert_int_equal(memory.data[0], 7);
}

static int tear_down(void **state)
{
	vhost_server_close(server);
	loop_task_cancel(&task);
	blk_free(&blk);
	memory_free(&memory);
	loop_free(&loop);
	munmap(ram, RAM_BYTES);
	close(client);
	close(ram_fd);
	close(kick);
	return 0;
}

static void a_ring_without_memory_is_reported_without_a_further_event(void **state)
{
	start();
	send_message(VHOST_REM_MEM_REG, (union vhost_payload){.memory.region = {{0, RAM_BYTES}}},
		     -1);
	assert_null(vhost_server_problem(server));
	assert_in_range(loop_deadline(&loop), 0, loop_now(&loop) + NS_S);
	while (!vhost_server_problem(server) && loop_deadline(&loop) != UINT64_MAX)
		turn(true);
	assert_non_null(strstr(warning, "the memory of a ring was removed"));
}

static void lost_memory_ends_the_connection_and_writes_nothing(void **state)
{
	start();
	assert_int_equal(ftruncate(ram_fd, DATA_AT), 0);
	submit_writes(1);
	settle();
	assert_non_null(strstr(warning, "its memory was truncated"));
	assert_int_equal(vhost_server_clients(server), 0);
	assert_int_equal(memory.by_kind[CO_WRITE], 1);
	assert_int_equal(ram->used.idx, 1);
}

static void a_full_pipe_for_interrupts_does_not_block(void **state)
{
	static const char fill[4096];
	int ends[2];

	start();
	assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
	while (write(ends[1], fill, sizeof(fill)) > 0)
		;
	assert_int_equal(fcntl(ends[1], F_SETFL, 0), 0);
	send_message(VHOST_SET_VRING_CALL, (union vhost_payload){0}, ends[1]);
	submit_writes(1);
	settle();
	assert_int_equal(ram->used.idx, 2);
	close(ends[0]);
	close(ends[1]);
}

static unsigned count_guest_mappings(void)
{
	FILE *f = fopen("/proc/self/maps", "r");
	char line[512];
	unsigned n = 0;

	while (fgets(line, sizeof(line), f))
		n += strstr(line, "memfd:guest") != NULL;
	fclose(f);
	return n;
}

static void the_memory_of_a_client_that_has_left_is_unmapped(void **state)
{
	start();
	shutdown(client, SHUT_RDWR);
	settle();
	assert_int_equal(vhost_server_clients(server), 0);
	for (unsigned ms = 0; count_guest_mappings() > 1; ms++) {
		assert_true(ms < 10000);
		usleep(1000);
	}
}

static void an_idle_device_returns_the_memory_of_its_requests(void **state)
{
	const size_t bytes = sizeof(struct vhost_device);

	start();
	submit_writes(RING);
	settle();
	assert_int_equal(ram->used.idx, 1 + RING);
	assert_true(memory_count_resident(server, bytes) > 2u << 20);
	memory_idle(&blk, &loop.now_ns);
	assert_true(memory_count_resident(server, bytes) < (96u << 10) + 3 * (size_t)getpagesize());
	submit_writes(RING);
	settle();
	assert_int_equal(ram->used.idx, 1 + 2 * RING);
}

#define TEST(fn) cmocka_unit_test_teardown(fn, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_ring_without_memory_is_reported_without_a_further_event),
		TEST(lost_memory_ends_the_connection_and_writes_nothing),
		TEST(a_full_pipe_for_interrupts_does_not_block),
		TEST(the_memory_of_a_client_that_has_left_is_unmapped),
		TEST(an_idle_device_returns_the_memory_of_its_requests),
	};

	return cmocka_run_group_tests_name("vhost-server", tests, NULL, NULL);
}
