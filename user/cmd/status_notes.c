/* SPDX-License-Identifier: BSD-2-Clause */
/* What is worth knowing of the daemons of this host, and is no fault. */
#include <stdio.h>
#include <string.h>

#include "cluster/daemons.h"
#include "cmd/status_show.h"

static const json_t *net_of(const json_t *answer)
{
	return json_object_get(answer, "net");
}

/* A mode that the configuration names needs no explanation. */
static bool is_asked_for(const char *why)
{
	static const char end[] = "asked for";
	size_t len = strlen(why);

	return len >= sizeof(end) - 1 && !strcmp(why + len - sizeof(end) + 1, end);
}

/* One line of notes. */
static void print_note(const json_t *d, const char *what, const char *why, bool *first)
{
	if (!*why || is_asked_for(why))
		return;
	printf("%s  %s %s: %s: %s\n", *first ? "\nnotes:\n" : "", daemon_text(d, "kind"),
	       daemon_text(d, "name"), what, why);
	*first = false;
}

/* Nodes to which the packets could be longer, if it were not for something on the way. */
static void print_paths(const json_t *d, bool *first)
{
	const json_t *node;
	char what[160];
	size_t i;

	json_array_foreach(json_object_get(json_object_get(d, "answer"), "nodes"), i, node)
	{
		if (!daemon_true(node, "frag_lost") || !daemon_number(node, "frag_len"))
			continue;
		snprintf(what, sizeof(what), "fragments for node %s have %lld bytes",
			 daemon_text(node, "name"), daemon_number(node, "frag_len"));
		print_note(d, what, daemon_text(node, "frag_why"), first);
	}
}

static void print_broken_offloads(const json_t *d, const json_t *net, bool *first)
{
	const json_t *why;
	size_t i;

	json_array_foreach(json_object_get(net, "broken_offloads"), i, why)
	{
		print_note(d, "an offload is not used", json_string_value(why), first);
	}
}

/* Why a daemon's packets do not take a better way: not a fault, but worth knowing. */
void status_print_notes(const json_t *daemons)
{
	const json_t *d;
	bool first = true;
	size_t i;

	json_array_foreach(daemons, i, d)
	{
		const json_t *net = net_of(json_object_get(d, "answer"));

		if (strcmp(daemon_text(d, "kind"), "export")) /* exports have no choice */
			print_note(d, daemon_text(net, "mode"), daemon_text(net, "why"), &first);
		if (daemon_true(net, "fold"))
			print_note(d, "acknowledgements gathered by TC, not XDP",
				   daemon_text(net, "fold_xdp_why"), &first);
		else
			print_note(d, "acknowledgements one by one", daemon_text(net, "fold_why"),
				   &first);
		print_note(d,
			   daemon_true(net, "fan_out") ? "a packet of their own for some replicas"
						       : "a copy of each write per replica",
			   daemon_text(net, "fan_out_why"), &first);
		print_broken_offloads(d, net, &first);
		print_paths(d, &first);
	}
}

/* Where clients of the exports connect, and what keeps others out. */
void status_print_access(const json_t *daemons)
{
	const json_t *d, *a;
	bool first = true;
	size_t i, k;

	json_array_foreach(daemons, i, d)
	{
		json_array_foreach(json_object_get(json_object_get(d, "answer"), "access"), k, a)
		{
			printf("%s  %s  %s: %s\n", first ? "\nNBD clients connect to:\n" : "",
			       daemon_text(d, "name"), daemon_text(a, "address"),
			       daemon_text(a, "access"));
			first = false;
		}
	}
}
