/* SPDX-License-Identifier: BSD-2-Clause */
/* What an owner reports of the volume's last use: see engine/core/use.h. */
#ifndef XBD_CO_USE_H
#define XBD_CO_USE_H

#include "engine/core/use.h"

struct co;
struct co_shard;

/* Owner: state/use.c */
struct co_use {
	uint64_t user;	 /* 0 = this owner never has clients */
	uint64_t found;	 /* the highest word of the stores */
	uint64_t before; /* the use that preceded this owner; 0 = not known */
	uint32_t epoch;	 /* of its last record that allows clients; 0 = it has made none */
	enum use_phase phase;
	bool is_taken, is_given_up;
};

/* Before the opening. Without it, the owner never has clients. */
void co_use_set_user(struct co *co, uint64_t user);
/* A client is served, or the operator has given up the last user. */
void co_use_take(struct co *co);
/* It serves no further request. */
void co_use_end(struct co *co, bool has_clients);
/* Once it has served: has no other user left the volume unclosed? */
bool co_use_is_own(const struct co *co);
/* It is not, and that user is known. */
bool co_use_is_foreign(const struct co *co);
/* It stops while its readers wait, so that user's host must not close the volume either. */
void co_use_stay_foreign(struct co *co);
/* This owner has acknowledged a change of the data. */
bool co_use_has_written(const struct co *co);
/* That user has reported since that its last client has left. */
bool co_use_is_given_up(const struct co *co);
/* For a user without clients. A later owner has passed its name on: the word without it, or 0. */
uint64_t co_use_withdraw(const struct co *co, uint64_t word);
/* A standby's report that its last client has left, for the stores of the first shard. */
struct xbd_send co_use_make_done(const struct co *co);
/* The word that it reports now. phase: the least that it implies. */
uint64_t co_use_word(const struct co *co, enum use_phase phase);
/* The word after co_use_end() without clients; 0 = it has only done maintenance. */
uint64_t co_use_closing_word(const struct co *co);

/* For the coordinator itself: the promises are in, and a record is made. */
void co_use_read_promises(struct co_shard *sh, uint32_t last_used);
void co_use_note_record(struct co_shard *sh, bool is_idle);
void co_use_note_done(struct co *co, uint64_t user);

#endif
