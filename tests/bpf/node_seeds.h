/* SPDX-License-Identifier: BSD-2-Clause */
/* The golden packets as frames for xdp_node, and what the program says of them. */
#ifndef XBD_TEST_NODE_SEEDS_H
#define XBD_TEST_NODE_SEEDS_H

#include <linux/bpf.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kern/parse.h"
#include "netns.h"
#include "node_prog.h"
#include "tests/unit/sys/net/vectors.h"

#define SEEDS 128u

static struct vector seeds[SEEDS];
static unsigned nseeds;
static struct frame frame;

static inline int action_of(int verdict)
{
	static const char what[][8] = {
#define X(name, what, text) #what,
		XBD_VERDICTS(X)
#undef X
	};

	if (!strcmp(what[verdict], "DROP"))
		return XDP_DROP;
	if (!strcmp(what[verdict], "ANSWER"))
		return XDP_TX;
	return strcmp(what[verdict], "STEER") ? XDP_PASS : XDP_REDIRECT;
}

static inline void expect(int verdict)
{
	int action, got = node_run(&frame, &action);

	if (got != verdict)
		print_message("verdict %s, not %s\n",
			      got < 0 || got >= XBD_V_END ? "?" : verdict_names[got],
			      verdict_names[verdict]);
	assert_int_equal(got, verdict);
	assert_int_equal(action, action_of(verdict));
}

/* The golden packet of that name. */
static inline const struct vector *seed(const char *name)
{
	for (unsigned i = 0; i < nseeds; i++)
		if (!strcmp(seeds[i].name, name))
			return &seeds[i];
	fail_msg("no packet: %s", name);
	return NULL;
}

static inline void wrap_seed(enum wrap how, const char *name)
{
	const struct vector *v = seed(name);

	wrap(&frame, how, v->bytes, v->len);
}

static inline void reset(void)
{
	struct xbd_keyring kr;

	vector_keyring(&kr);
	node_set_keys(&kr);
	node_configure(XBD_SIDE_STORE, UINT32_MAX);
	node_set_socket(true);
	node_set_fence(7, 0);
	node_set_turned(0);
}

static inline void keep_seed(const struct vector *v, void *ctx)
{
	if (nseeds < SEEDS)
		seeds[nseeds++] = *v;
}

/* Loads packets and program, runs the tests, and returns what main() is to return. */
#define RUN_NODE_TESTS(name, tests, argc, argv)                                                    \
	({                                                                                         \
		int failed;                                                                        \
                                                                                                   \
		if ((argc) < 2)                                                                    \
			return 2;                                                                  \
		netns_enter_new();                                                                 \
		vectors_each((argv)[1], keep_seed, NULL);                                          \
		node_load();                                                                       \
		failed = cmocka_run_group_tests_name(name, tests, NULL, NULL);                     \
		node_free();                                                                       \
		failed ? 1 : 0;                                                                    \
	})

#endif
