/* SPDX-License-Identifier: BSD-2-Clause */
#include "cluster/ask.h"

#include <errno.h>
#include <stdio.h>

#include "base/assert.h"
#include "keys/keys.h"

#define COMPARE_MS 400u

const char ask_late[] =
	"is running but responds too slowly: it is starting or busy; retry in a moment";

/* KEYS is the one question that every node answers, whatever it is signed with. */
static void ask_keys(const struct xbd_keyring *kr, const struct sockaddr_storage *addr,
		     struct wire_call *calls, unsigned n)
{
	XBD_ASSERT(n <= WIRE_CALLS_MAX);
	for (unsigned i = 0; i < n; i++)
		calls[i] = (struct wire_call){
			.addr = addr[i], .send.type = XBD_T_KEYS, .answer = XBD_T_KEYS_R};
	wire_call_run(kr, calls, n, COMPARE_MS);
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
void ask_compare_keys(const struct xbd_keyring *ours, const struct sockaddr_storage *addr,
		      const char **why, unsigned n)
{
	struct wire_call calls[WIRE_CALLS_MAX];
	struct sockaddr_storage there[WIRE_CALLS_MAX] = {{0}};
	unsigned at[WIRE_CALLS_MAX], k = 0;
	struct xbd_keyring none;

	codec_keyring_public(&none);
	ask_keys(&none, addr, calls, n);
	for (unsigned i = 0; i < n; i++) {
		why[i] = calls[i].err ? NULL : compare_text(ours, calls[i].status == XBD_S_OK);
		if (calls[i].err)
			continue;
		there[k] = addr[i];
		at[k++] = i;
	}
	ask_keys(ours, there, calls, k);
	for (unsigned i = 0; i < k; i++)
		if (!calls[i].err && calls[i].status == XBD_S_OK)
			why[at[i]] = ask_late;
}

/* A node that did not answer may have been unable to read the question. */
static void explain_silence(const struct xbd_keyring *ours, struct wire_call *calls, unsigned n)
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
	ask_compare_keys(ours, addr, why, k);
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
		wire_call_run(&kr, calls, n, timeout_ms);
		explain_silence(&kr, calls, n);
		return;
	}
	snprintf(cl->keys_why, sizeof(cl->keys_why), "cannot be queried: %s", why);
	for (unsigned i = 0; i < n; i++) {
		calls[i].err = err;
		calls[i].why = cl->keys_why;
	}
}
