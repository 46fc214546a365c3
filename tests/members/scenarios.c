/* SPDX-License-Identifier: BSD-2-Clause */
/* Scripts for three voters. Each guard of a recovery or a move is needed by one of them. */
#include "world.h"

#define A (&world.host[0])
#define B (&world.host[1])
#define C (&world.host[2])

#define EXPECT(cond) ((cond) ? (void)0 : violation("%s: expected %s", __func__, #cond))

static void settle(void)
{
	for (int i = 0; i < 60 && find_fault(); i++)
		run_round(false);
	if (find_fault())
		violation("%s", find_fault());
}

static int recover(struct sim_host *h)
{
	return run_command(h, RECOVER, NULL, 0);
}

static void lose_others(void)
{
	set_power(B, false);
	set_power(C, false);
}

static void a_recovery_needs_a_lost_majority(void)
{
	EXPECT(recover(A) == -ERR_UNSAFE && strstr(world.why, "etcd has a majority"));
	A->link = LINK_TCP_FILTERED;
	EXPECT(recover(A) == -ERR_UNSAFE);
}

static void a_recovery_needs_its_address(void)
{
	lose_others();
	renumber(A);
	world.omits_listen = true;
	EXPECT(recover(A) == -EINVAL);
	world.omits_listen = false;
	EXPECT(!recover(A));
	return_all();
	(void)run_command(B, READDRESS, A, 0);
	(void)run_command(C, READDRESS, A, 0);
}

static void a_majority_that_returns_ends_a_recovery(void)
{
	lose_others();
	world.meanwhile = return_all;
	EXPECT(recover(A) == -ERR_UNSAFE);
	world.meanwhile = NULL;
}

static void a_recovery_is_killed_at_each_step(void)
{
	const unsigned before = world.recoveries;
	unsigned fuse = 1;

	lose_others();
	for (; world.recoveries == before; fuse++) {
		EXPECT(fuse < 50);
		(void)run_command(A, RECOVER, NULL, fuse);
		run_round(false);
	}
	EXPECT(fuse > 3);
}

static void the_later_of_two_recoveries_wins(void)
{
	A->link = B->link = C->link = LINK_CUT;
	EXPECT(!recover(B));
	run_round(false);
	EXPECT(!recover(A));
	return_all();
	settle();
	EXPECT(etcd_leader(world.solo));
}

/* C adds A as a learner, while A and B still run the old cluster. */
static void recover_beside_old_cluster(void)
{
	C->link = LINK_CUT;
	EXPECT(!recover(C));
	C->link = LINK_UP;
	for (int i = 0; i < 10 && world.solo->n == 1; i++) {
		world.now_ms += 3000;
		etcd_tick();
		run_agent(C, false);
	}
	EXPECT(world.solo->n == 2 && etcd_leader(world.etcd));
}

static void the_old_cluster_justifies_no_second_recovery(void)
{
	recover_beside_old_cluster();
	EXPECT(recover(B) == -ERR_UNSAFE);
}

static void the_old_cluster_blocks_no_move(void)
{
	recover_beside_old_cluster();
	renumber(C);
	EXPECT(!run_command(C, READDRESS, C, 0));
	run_round(false);
	(void)run_command(A, READDRESS, C, 0);
	(void)run_command(B, READDRESS, C, 0);
}

static void a_rolled_back_etcd_is_recovered(void)
{
	json_auto_t *old = read_roster(A);

	SET_FIELDS(old, "{s:i}", "version", 1);
	memset(world.etcd->roster, 0, sizeof(world.etcd->roster));
	json_dumpb(old, world.etcd->roster, sizeof(world.etcd->roster) - 1, JSON_COMPACT);
	EXPECT(!recover(etcd_leader(world.etcd)));
}

static void recover_elsewhere(void)
{
	struct etcd *own = world.solo;

	world.meanwhile = NULL;
	set_power(B, true);
	B->link = LINK_CUT;
	EXPECT(!recover(B));
	B->link = LINK_UP;
	run_agent(A, false);
	set_power(B, false);
	world.solo = own;
}

static void a_recovery_gives_way_to_a_faster_one(void)
{
	lose_others();
	world.meanwhile = recover_elsewhere;
	EXPECT(recover(A) == -XBD_ESTALE);
}

static void a_voter_moves_only_while_the_others_run(void)
{
	memcpy(A->second_address, A->address, sizeof(A->address));
	renumber(A);
	set_power(C, false);
	EXPECT(run_command(A, READDRESS, NULL, 0) && etcd_leader(world.etcd));
	return_all();
	EXPECT(!run_command(A, READDRESS, NULL, 0));
}

/* The clone has A's files, while A runs at its address. */
static void a_clone_does_not_take_the_place_of_its_original(void)
{
	struct sim_host *clone = &world.host[world.n];

	*clone = (struct sim_host){.root = A->root, .is_up = true};
	memcpy(clone->key, A->key, sizeof(A->key));
	renumber(clone);
	world.n++;
	EXPECT(run_command(clone, READDRESS, NULL, 0) == -XBD_EEXISTS);
	world.n--;
}

/* Less time passes than the command waits. */
static void run_briefly(void)
{
	for (int i = 0; i < 4; i++) {
		world.now_ms += 3000;
		FOR_MACHINES (each) {
			etcd_tick();
			run_agent(each, false);
		}
	}
}

static void nodes_follow_one_move_after_another(void)
{
	for (int i = 0; i < 3; i++) {
		const unsigned starts = world.node->starts;

		renumber(A);
		EXPECT(!run_command(A, READDRESS, NULL, 0));
		run_briefly();
		EXPECT(!find_fault() && world.node->starts == starts + 1);
	}
}

static void move_further_address(const char *old, const char *new)
{
	json_auto_t *also = json_pack("{s:s}", old, new);

	world.also = also;
	EXPECT(!run_command(A, READDRESS, NULL, 0));
	world.also = NULL;
}

static void nodes_follow_if_only_a_further_address_moves(void)
{
	move_further_address("198.19.0.1", "198.19.1.1");
	run_briefly();
	EXPECT(!find_fault() && !strcmp(world.node->record.more, "198.19.1.1"));
}

static void nodes_return_from_a_move_that_was_not_registered(void)
{
	const struct meta_node before = world.node->record;

	move_further_address("198.19.0.1", "198.19.1.1");
	run_briefly();
	world.node->record = before;
	move_further_address("198.19.1.1", "198.19.0.1");
	run_briefly();
	EXPECT(!find_fault());
}

void play_scenarios(void)
{
	static void (*const scripts[])(void) = {
		a_recovery_needs_a_lost_majority,
		a_recovery_needs_its_address,
		a_majority_that_returns_ends_a_recovery,
		a_recovery_is_killed_at_each_step,
		the_later_of_two_recoveries_wins,
		the_old_cluster_justifies_no_second_recovery,
		the_old_cluster_blocks_no_move,
		a_rolled_back_etcd_is_recovered,
		a_recovery_gives_way_to_a_faster_one,
		a_voter_moves_only_while_the_others_run,
		a_clone_does_not_take_the_place_of_its_original,
		nodes_follow_one_move_after_another,
		nodes_follow_if_only_a_further_address_moves,
		nodes_return_from_a_move_that_was_not_registered,
	};

	for (size_t i = 0; i < sizeof(scripts) / sizeof(*scripts); i++) {
		found_cluster(1, 3);
		settle();
		scripts[i]();
		return_all();
		settle();
		end_cluster();
	}
}
