/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * What has to change on a network card so that each store's packets come on its queue, and what so
 * that all is as it was before. Pure: from what the card does now to a list of steps, which is
 * empty when nothing is to be done. So whatever was interrupted is finished by the next call.
 */
#ifndef XBD_HOST_STEER_H
#define XBD_HOST_STEER_H

#include "sys/net/netlink/steering.h"
#include "engine/placement/server.h"

#define STEER_STEPS_MAX (2 * STEERING_RULES_MAX + 2)

/* What stores want of a card. */
struct steer_want {
	struct steering_rule rule[SERVER_SEATS_MAX];
	uint32_t rules;
	uint32_t kernel_queues; /* packets without a rule go to the first so many queues */
};

/* What a card did before it was changed for the first time, and which rules are ours since. */
struct steer_before {
	char card[16];
	uint32_t index; /* of the interface: a new one begins anew */
	struct steering was;
	uint16_t port[SERVER_SEATS_MAX];
	uint32_t ports;
};

/* The record of refusals stores these numbers. */
enum steer_kind {
	STEER_TURN_ON, /* flow rules */
	STEER_TURN_OFF,
	STEER_DELETE,
	STEER_ADD,
	STEER_SPREAD,	  /* over the first `queues` queues */
	STEER_SPREAD_ALL, /* the driver's own way */
	STEER_RESTORE,	  /* the table that was there before */
};

#define STEER_BIT(kind) (1u << (kind))

struct steer_step {
	enum steer_kind kind;
	struct steering_rule rule;
	uint32_t queues, table_len;
};

/* What the stores of a plan want of card number `card`. */
void steer_find_want(const struct server *s, const struct server_plan *p, size_t card,
		     struct steer_want *out);
/* A checksum of the ports and address families of the stores on that NIC, with or without rules. */
uint32_t steer_sum_stores(const struct server *s, const struct server_plan *p, size_t card);

/* Their number; at most STEER_STEPS_MAX. */
uint32_t steer_apply_steps(const struct steering *now, const struct steer_want *want,
			   const struct steer_before *before, struct steer_step *out);
uint32_t steer_undo_steps(const struct steering *now, const struct steer_before *before,
			  struct steer_step *out);
/* Only the step for the table, if any. */
uint32_t steer_undo_table(const struct steering *now, const struct steer_before *before,
			  struct steer_step *out);

/* From now on rules for these ports are ours. False = they were already. */
bool steer_claim(struct steer_before *before, const struct steer_want *want);

/* The step as a command line of ethtool. */
void steer_text(const char *card, const struct steer_step *step, char *buf, size_t size);
int steer_run(const char *card, const struct steer_step *step, const struct steer_before *before);

#endif
