/* SPDX-License-Identifier: BSD-2-Clause */
/* A machine made of files: what the kernel shows of it in /sys, /proc and /dev. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "sys/config/paths.h"
#include "ops/host/inventory.h"
#include "ops/host/serial.h"
#include "ops/host/tree.h"
#include "engine/store/internal.h"

#define PCI	  "sys/devices/pci0000:00"
#define SUBSYSTEM "sys/devices/virtual/nvme-subsystem/nvme-subsys0"

static char root[64];
static struct inventory inv;

static void put(const char *path, const char *text)
{
	char full[512];
	FILE *f;

	snprintf(full, sizeof(full), "%s/%s", root, path);
	assert_int_equal(path_make_dir_of(full), 0);
	f = fopen(full, "w");
	assert_non_null(f);
	fputs(text, f);
	assert_int_equal(fclose(f), 0);
}

static void put_link(const char *path, const char *target)
{
	char full[512];

	snprintf(full, sizeof(full), "%s/%s", root, path);
	assert_int_equal(path_make_dir_of(full), 0);
	assert_int_equal(symlink(target, full), 0);
}

/* A disk below a PCI device: its /sys, its links of udev's and its content. */
static void put_disk(const char *device, const char *pci, const char *numa, const char *number)
{
	char path[256], target[256];

	snprintf(path, sizeof(path), PCI "/%s/numa_node", pci);
	put(path, numa);
	snprintf(path, sizeof(path), PCI "/%s/block/%s/size", pci, device);
	put(path, "4194304\n");
	snprintf(path, sizeof(path), PCI "/%s/block/%s/dev", pci, device);
	put(path, number);
	snprintf(path, sizeof(path), PCI "/%s/block/%s/device", pci, device);
	put_link(path, "../..");
	snprintf(path, sizeof(path), "sys/class/block/%s", device);
	snprintf(target, sizeof(target), "../../devices/pci0000:00/%s/block/%s", pci, device);
	put_link(path, target);
	snprintf(path, sizeof(path), "dev/disk/by-path/pci-%s", pci);
	snprintf(target, sizeof(target), "../../%s", device);
	put_link(path, target);
	snprintf(path, sizeof(path), "dev/disk/by-id/wwn-%s", pci);
	put_link(path, target);
	snprintf(path, sizeof(path), "dev/%s", device);
	put(path, "");
	snprintf(path, sizeof(path), "%s/dev/%s", root, device);
	assert_int_equal(truncate(path, 2 << 20), 0);
}

static void put_store(const char *device, uint8_t id, unsigned copy)
{
	struct fmt_super sb = {.version = FMT_VERSION, .seed = id};
	char path[256];
	int fd;

	memset(sb.uuid.b, id, sizeof(sb.uuid.b));
	memcpy(&sb.uuid8, sb.uuid.b, 8);
	page_seal(&sb, &sb, FMT_SUPER_MAGIC);
	snprintf(path, sizeof(path), "%s/dev/%s", root, device);
	fd = open(path, O_WRONLY);
	assert_int_equal(pwrite(fd, &sb, sizeof(sb), (off_t)copy * FMT_SUPER_STEP), sizeof(sb));
	close(fd);
}

static int setup(void **state)
{
	snprintf(root, sizeof(root), "/tmp/xbd-host-XXXXXX");
	inv = (struct inventory){0};
	return mkdtemp(root) ? 0 : -1;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	return remove(path);
}

static int teardown(void **state)
{
	inventory_free(&inv);
	return nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static const struct server_disk *read_disk(const char *device)
{
	inventory_free(&inv);
	inventory_read_disks(&inv, root);
	for (size_t i = 0; i < inv.disks; i++)
		if (!strcmp(inv.disk[i].device, device))
			return &inv.disk[i];
	return NULL;
}

static void a_store_is_found_with_its_place(void **state)
{
	const struct server_disk *d;

	put_disk("nvme1n1", "0000:41:00.0", "1\n", "259:1\n");
	put_store("nvme1n1", 7, 0);
	d = read_disk("nvme1n1");
	assert_non_null(d);
	assert_int_equal(d->kind, SERVER_STORE);
	assert_int_equal(d->store.b[5], 7);
	assert_int_equal(d->numa, 1);
	assert_int_equal(d->bytes, 2ull << 30);
	assert_string_equal(d->place, "pci-0000:41:00.0");
	assert_string_equal(d->path, "/dev/disk/by-id/wwn-0000:41:00.0");
}

static void a_disk_is_named_by_its_most_stable_link(void **state)
{
	static const char *const better[] = {"nvme-A_1234", "nvme-A_1234_1", "nvme-eui.0025"};
	char path[256];

	put_disk("nvme1n1", "0000:41:00.0", "1\n", "259:1\n");
	snprintf(path, sizeof(path), "%s/dev/disk/by-id/wwn-0000:41:00.0", root);
	assert_int_equal(unlink(path), 0);
	put_link("dev/disk/by-id/lvm-pv-uuid-abc", "../../nvme1n1");
	assert_string_equal(read_disk("nvme1n1")->path, "/dev/disk/by-path/pci-0000:41:00.0");
	for (size_t i = 0; i < sizeof(better) / sizeof(*better); i++) {
		snprintf(path, sizeof(path), "/dev/disk/by-id/%s", better[i]);
		put_link(path + 1, "../../nvme1n1");
		assert_string_equal(read_disk("nvme1n1")->path, path);
	}
}

static void a_store_with_a_damaged_first_block_is_one(void **state)
{
	char path[256];

	put_disk("sda", "0000:01:00.0", "-1\n", "8:0\n");
	put("dev/sda", "damage");
	snprintf(path, sizeof(path), "%s/dev/sda", root);
	assert_int_equal(truncate(path, 2 << 20), 0);
	put_store("sda", 9, 1);
	assert_int_equal(read_disk("sda")->kind, SERVER_STORE);
}

static void the_remains_of_a_volume_group_hide_no_store(void **state)
{
	static const char label[] = "LABELONE\1\0\0\0\0\0\0\0\0\0\0\0\40\0\0\0LVM2 001";
	char path[256];
	int fd;

	put_disk("sda", "0000:01:00.0", "-1\n", "8:0\n");
	snprintf(path, sizeof(path), "%s/dev/sda", root);
	fd = open(path, O_WRONLY);
	assert_int_equal(pwrite(fd, label, sizeof(label), 512), sizeof(label));
	close(fd);
	assert_string_equal(read_disk("sda")->why, "holds LVM2_member");
	put_store("sda", 7, 1);
	assert_int_equal(read_disk("sda")->kind, SERVER_STORE);
}

static void a_blank_disk_is_a_candidate(void **state)
{
	put_disk("sda", "0000:01:00.0", "-1\n", "8:0\n");
	assert_int_equal(read_disk("sda")->kind, SERVER_BLANK);
	put("sys/class/block/sda/ro", "1\n");
	assert_string_equal(read_disk("sda")->why, "read-only");
}

static void disks_in_use_say_by_whom(void **state)
{
	put_disk("sda", "0000:01:00.0", "-1\n", "8:0\n");
	put_disk("sdb", "0000:02:00.0", "-1\n", "8:16\n");
	put_disk("sdc", "0000:03:00.0", "-1\n", "8:32\n");
	put_disk("sdd", "0000:04:00.0", "-1\n", "8:48\n");
	put_disk("sde", "0000:05:00.0", "-1\n", "8:64\n");
	put("proc/self/mountinfo", "1 0 0:5 / /proc rw - proc proc rw\n"
				   "2 1 8:0 / /srv rw - ext4 /dev/sda rw\n");
	put("proc/swaps", "Filename Type Size\n/dev/sdb partition 1\n");
	put("sys/class/block/sdc/holders/md0/x", "");
	put("sys/class/block/sdd/sdd1/partition", "1\n");
	put("dev/sde", "something");
	assert_string_equal(read_disk("sda")->why, "mounted at /srv");
	assert_string_equal(read_disk("sdb")->why, "used as swap space");
	assert_string_equal(read_disk("sdc")->why, "used by md0");
	assert_string_equal(read_disk("sdd")->why, "has partitions");
	assert_string_equal(read_disk("sde")->why, "holds data");
	for (size_t i = 0; i < inv.disks; i++)
		assert_int_equal(inv.disk[i].kind, SERVER_OTHER);
}

/* A device whose other end is gone may keep who opens it waiting for ever. */
static void devices_of_the_network_are_not_touched(void **state)
{
	put_disk("nbd0", "0000:01:00.0", "-1\n", "43:0\n");
	put_store("nbd0", 1, 0);
	assert_null(read_disk("nbd0"));
}

static void a_multipath_disk_is_near_its_controllers(void **state)
{
	char disk[128];

	put(PCI "/0000:81:00.0/nvme/nvme0/numa_node", "1\n");
	put(PCI "/0000:81:00.0/nvme/nvme0/cntlid", "1\n");
	put(PCI "/0000:01:00.0/nvme/nvme1/numa_node", "0\n");
	put(PCI "/0000:01:00.0/nvme/nvme1/cntlid", "2\n");
	put(SUBSYSTEM "/subsysnqn", "nqn\n");
	put(SUBSYSTEM "/nvme0n1/size", "4194304\n");
	put_link(SUBSYSTEM "/nvme0", "../../../pci0000:00/0000:81:00.0/nvme/nvme0");
	snprintf(disk, sizeof(disk), "%s/" SUBSYSTEM "/nvme0n1", root);
	assert_int_equal(tree_numa(root, disk), 1);

	put_link(SUBSYSTEM "/nvme1", "../../../pci0000:00/0000:01:00.0/nvme/nvme1");
	assert_int_equal(tree_numa(root, disk), -1);
}

static void a_partition_is_near_its_disks_numa_node(void **state)
{
	put_disk("sda", "0000:01:00.0", "3\n", "8:0\n");
	put(PCI "/0000:01:00.0/block/sda/sda2/partition", "2\n");
	put(PCI "/0000:01:00.0/block/sda/sda2/size", "4194304\n");
	put_link("sys/class/block/sda2", "../../devices/pci0000:00/0000:01:00.0/block/sda/sda2");
	put("dev/sda2", "");
	put_store("sda2", 5, 0);
	assert_int_equal(read_disk("sda2")->kind, SERVER_STORE);
	assert_int_equal(read_disk("sda2")->numa, 3);
	assert_string_equal(read_disk("sda2")->path, "/dev/sda2");
}

static void expect_serial(const char *device, const char *want)
{
	char serial[SERIAL_MAX];

	serial_read(root, device, serial);
	assert_string_equal(serial, want);
}

static void serial_numbers_are_found_below_partitions_and_mappings(void **state)
{
	put("sys/devices/nvme0n1/device/serial", "  S4 EW\377   \n");
	put("sys/devices/nvme0n1/p4/partition", "4\n");
	put_link("sys/dev/block/259:4", "../../devices/nvme0n1/p4");
	put("sys/dev/block/253:0/slaves/p4/dev", "259:4\n");
	put("sys/dev/block/254:0/serial", "virtio1");
	put("sys/dev/block/8:0/device/vpd_pg80", "HEAD  ZA1");
	put("run/udev/data/b8:16", "E:ID_SERIAL=x\nE:ID_SERIAL_SHORT=USB1\n");
	put("sys/dev/block/9:0/slaves/a/dev", "8:0\n");
	put("sys/dev/block/9:0/slaves/b/dev", "8:16\n");
	expect_serial("259:4", "S4 EW");
	expect_serial("253:0", "S4 EW");
	expect_serial("254:0", "virtio1");
	expect_serial("8:0", "ZA1");
	expect_serial("8:16", "USB1");
	expect_serial("9:0", "");
	expect_serial("7:0", "");
}

static void cards_are_read_other_interfaces_are_not(void **state)
{
	put(PCI "/0000:81:00.0/numa_node", "1\n");
	put(PCI "/0000:81:00.0/net/eth1/speed", "100000\n");
	put(PCI "/0000:81:00.0/net/eth1/queues/rx-0/x", "");
	put(PCI "/0000:81:00.0/net/eth1/queues/rx-1/x", "");
	put(PCI "/0000:81:00.0/net/eth1/queues/tx-0/x", "");
	put_link(PCI "/0000:81:00.0/net/eth1/device", "../../../0000:81:00.0");
	put_link(PCI "/0000:81:00.0/driver", "../../../bus/pci/drivers/mlx5_core");
	put_link("sys/class/net/eth1", "../../devices/pci0000:00/0000:81:00.0/net/eth1");
	put("sys/class/net/lo/speed", "0\n");
	inventory_read_cards(&inv, root);
	assert_int_equal(inv.cards, 1);
	assert_string_equal(inv.card[0].name, "eth1");
	assert_string_equal(inv.card[0].driver, "mlx5_core");
	assert_int_equal(inv.card[0].queues, 2);
	assert_int_equal(inv.card[0].speed, 100000);
	assert_int_equal(inv.card[0].numa, 1);
}

static void processors_know_core_and_numa_node(void **state)
{
	put("sys/devices/system/cpu/online", "0-2,5\n");
	put("sys/devices/system/cpu/cpu5/topology/thread_siblings_list", "1,5\n");
	put("sys/devices/system/node/online", "0-1\n");
	put("sys/devices/system/node/node0/cpulist", "0,2\n");
	put("sys/devices/system/node/node1/cpulist", "1,5\n");
	inventory_read_cpus(&inv, root);
	assert_int_equal(inv.cpus, 4);
	assert_int_equal(inv.cpu[3].id, 5);
	assert_int_equal(inv.cpu[3].core, 1);
	assert_int_equal(inv.cpu[3].numa, 1);
	assert_int_equal(inv.cpu[2].core, 2);
	assert_int_equal(inv.cpu[2].numa, 0);
}

static void count(void *ctx, uint32_t number)
{
	*(unsigned *)ctx += number;
}

static void lists_of_numbers_are_checked(void **state)
{
	static const char *const bad[] = {"x", "1-", "3-1", "1,,2", "1-99999999", "-1", "1 2"};
	unsigned sum = 0;

	assert_true(tree_numbers("0-3,8", count, &sum));
	assert_int_equal(sum, 14);
	assert_true(tree_numbers("", count, &sum));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(tree_numbers(bad[i], count, &sum));
}

static void an_empty_tree_has_nothing(void **state)
{
	inventory_read_disks(&inv, root);
	inventory_read_cards(&inv, root);
	inventory_read_cpus(&inv, root);
	assert_int_equal(inv.disks + inv.cards + inv.cpus, 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_store_is_found_with_its_place),
		T(a_disk_is_named_by_its_most_stable_link),
		T(a_store_with_a_damaged_first_block_is_one),
		T(the_remains_of_a_volume_group_hide_no_store),
		T(a_blank_disk_is_a_candidate),
		T(disks_in_use_say_by_whom),
		T(devices_of_the_network_are_not_touched),
		T(a_multipath_disk_is_near_its_controllers),
		T(a_partition_is_near_its_disks_numa_node),
		T(serial_numbers_are_found_below_partitions_and_mappings),
		T(cards_are_read_other_interfaces_are_not),
		T(processors_know_core_and_numa_node),
		T(lists_of_numbers_are_checked),
		T(an_empty_tree_has_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
