/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/ask.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "io/clock.h"
#include "keys/keys.h"

#define COMPARE_MS 400u
#define QUICK_MS   300u
#define SILENT_MS  1000 /* how long a timeout is remembered */

const char ask_late[] =
	"is running but responds too slowly: it is starting or busy; retry in a moment";

/* KEYS is the one question that every node answers, whatever it is signed with. */
static void ask_keys(const struct xbd_keyring *kr, const struct sockaddr_storage *addr,
		     struct wire_call *calls, unsigned n, unsigned timeout_ms)
{
	XBD_ASSERT(n <= WIRE_CALLS_MAX);
	for (unsigned i = 0; i < n; i++)
		calls[i] = (struct wire_call){
			.addr = addr[i], .send.type = XBD_T_KEYS, .answer = XBD_T_KEYS_R};
	wire_call_run(kr, calls, n, timeout_ms);
}

/* What is wrong if a node accepts the public key (known), or does not; NULL = nothing. */
static const char *compare_text(const struct xbd_keyring *ours, bool known)
{
	if (known)
		return keys_public(ours) ? NULL
					 : "has no key, but this machine has one: copy the key "
					   "file to the node";
	if (keys_public(ours))
		return "has a key, but this machine has none: copy the key file from the node";
	return "has different keys than this machine: the key file must be identical on both; "
	       "\"xbd key load\" reloads it";
}

/*
 * The first question is signed with the public key: every node answers it. The second one goes to
 * those that did, with our keys: a node that was silent before may know them and have been busy.
 */
static void compare_keys(const struct xbd_keyring *ours, const struct sockaddr_storage *addr,
			 const char **why, unsigned n, unsigned timeout_ms)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	struct sockaddr_storage there[WIRE_CALLS_MAX] = {{0}};
	unsigned at[WIRE_CALLS_MAX], k = 0;
	struct xbd_keyring none;

	codec_keyring_public(&none);
	ask_keys(&none, addr, calls, n, timeout_ms);
	for (unsigned i = 0; i < n; i++) {
		why[i] = calls[i].err ? NULL : compare_text(ours, calls[i].status == XBD_S_OK);
		if (calls[i].err)
			continue;
		there[k] = addr[i];
		at[k++] = i;
	}
	ask_keys(ours, there, calls, k, timeout_ms);
	for (unsigned i = 0; i < k; i++)
		if (!calls[i].err && calls[i].status == XBD_S_OK)
			why[at[i]] = ask_late;
}

void ask_compare_keys(const struct xbd_keyring *ours, const struct sockaddr_storage *addr,
		      const char **why, unsigned n)
{
	compare_keys(ours, addr, why, n, COMPARE_MS);
}

/* A node that did not answer may have been unable to read the question. */
static void explain_silence(const struct xbd_keyring *ours, struct wire_call *calls, unsigned n,
			    unsigned timeout_ms)
{
	struct sockaddr_storage addr[WIRE_CALLS_MAX];
	const char *why[WIRE_CALLS_MAX];
	unsigned at[WIRE_CALLS_MAX], k = 0;

	for (unsigned i = 0; i < n; i++)
		if (calls[i].err == -ETIMEDOUT) {
			addr[k] = calls[i].addr;
			at[k++] = i;
		}
	if (!k)
		return;
	compare_keys(ours, addr, why, k, timeout_ms);
	for (unsigned i = 0; i < k; i++) {
		calls[at[i]].why = why[i];
		if (why[i] && why[i] != ask_late)
			calls[at[i]].err = -EKEYREJECTED;
	}
}

void ask_run(struct cluster *cl, struct wire_call *calls, unsigned n, unsigned timeout_ms)
{
	char why[CONF_WHY_MAX];
	struct xbd_keyring kr;
	int err = keys_load(cl->conf->key_file, &kr, why, sizeof(why));

	if (!err) {
		wire_call_run_locked(&kr, calls, n, timeout_ms, cl->meta);
		explain_silence(&kr, calls, n, (unsigned)min_u64(timeout_ms / 2, COMPARE_MS));
		return;
	}
	snprintf(cl->keys_why, sizeof(cl->keys_why), "cannot be queried: %s", why);
	for (unsigned i = 0; i < n; i++) {
		calls[i].err = err;
		calls[i].why = cl->keys_why;
	}
}

static bool was_silent(const struct cluster *cl, const struct wire_call *call)
{
	for (unsigned i = 0; i < cl->nsilent; i++)
		if (!memcmp(&cl->silent[i], &call->addr, sizeof(call->addr)))
			return true;
	return false;
}

void ask_quickly(struct cluster *cl, struct wire_call *calls, unsigned n)
{
	struct wire_call asked[WIRE_CALLS_MAX];
	unsigned at[WIRE_CALLS_MAX], k = 0;

	if (clock_now_ms() - cl->silent_ms > SILENT_MS)
		cl->nsilent = 0;
	for (unsigned i = 0; i < n; i++) {
		calls[i].err = -ETIMEDOUT;
		asked[k] = calls[i];
		at[k] = i;
		k += !was_silent(cl, &calls[i]);
	}
	ask_run(cl, asked, k, QUICK_MS);
	for (unsigned i = 0; i < k; i++) {
		calls[at[i]] = asked[i];
		if (asked[i].err != -ETIMEDOUT || asked[i].why || cl->nsilent == CLUSTER_SILENT_MAX)
			continue;
		if (!cl->nsilent)
			cl->silent_ms = clock_now_ms();
		cl->silent[cl->nsilent++] = asked[i].addr;
	}
}
