/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/cause.h"

#include <stdio.h>
#include <string.h>

#include "cluster/daemons.h"

static bool is(const struct cause *c, const char *silence)
{
	return !strcmp(c->silence, silence);
}

/* What is wrong with the disk there. False = nothing that is known. */
static bool disk_text(const struct cause *c, char *buf, size_t size)
{
	if (is(c, "alien"))
		snprintf(buf, size,
			 "the disk of node %s holds another volume under the same number, as disks "
			 "of another cluster do, and nothing is written there: put the right disk "
			 "back, or format this one by \"xbd store format --force\"",
			 c->node);
	else if (daemon_true(c->known, "failed"))
		snprintf(buf, size,
			 "the disk of node %s has failed: replace it, format the new one and start "
			 "xbdd on it",
			 c->node);
	else if (daemon_true(c->known, "other_store"))
		snprintf(buf, size,
			 "node %s has another disk than before: if that is new, it will be filled, "
			 "wait a moment; else put the right one back (\"xbd node info %s\" shows "
			 "both)",
			 c->node, c->node);
	else
		return false;
	return true;
}

static void busy_text(const struct cause *c, char *buf, size_t size)
{
	snprintf(buf, size,
		 "xbdd runs on node %s, but what it answers is lost or late: check the load there "
		 "and the network's MTU",
		 c->node);
}

/* It answers who asked it now, so the export may be about to notice. */
static void reached_text(const struct cause *c, char *buf, size_t size)
{
	if (c->young)
		snprintf(buf, size,
			 "this export has just started, and node %s is there: wait a moment",
			 c->node);
	else if (daemon_true(c->known, "started"))
		snprintf(buf, size, "xbdd has just started on node %s: wait a moment", c->node);
	else if (is(c, "busy"))
		busy_text(c, buf, size);
	else
		snprintf(buf, size,
			 "node %s answers this command, but not the export: if the key file has "
			 "changed, \"xbd key load\" reads it again; else look for a firewall that "
			 "stops UDP from the export's port",
			 c->node);
}

static void silent_text(const struct cause *c, char *buf, size_t size)
{
	const char *address = daemon_text(c->known, "address");

	if (!*address)
		address = "its address";
	if (is(c, "dead"))
		snprintf(
			buf, size,
			"the machine at %s answers, but no xbdd runs there: start it. If that was "
			"done, its log says why it ended, unless it is opening its store still. If "
			"node %s has another address now, say so by \"xbd node add %s ADDRESS\"",
			address, c->node, c->node);
	else if (is(c, "hung"))
		snprintf(buf, size,
			 "node %s answers, but its xbdd has not run for %lld.%lld s: look there "
			 "what holds it up, or restart it",
			 c->node, c->idle_ms / 1000, c->idle_ms / 100 % 10);
	else if (is(c, "busy"))
		busy_text(c, buf, size);
	else
		snprintf(
			buf, size,
			"nothing answers at %s, and it is not known why: check that xbdd runs "
			"there, that the network works, and that neither a firewall nor node.allow "
			"stops UDP port 7117. If node %s has another address now, say so by \"xbd "
			"node add %s ADDRESS\"",
			address, c->node, c->node);
}

void cause_text(const struct cause *c, char *buf, size_t size)
{
	if (disk_text(c, buf, size))
		return;
	if (is(c, "data"))
		snprintf(buf, size,
			 "node %s answers, but data does not get through: packets of more than "
			 "some hundred bytes are lost; check the MTU of all switches and "
			 "interfaces on the way",
			 c->node);
	else if (daemon_true(c->known, "reached"))
		reached_text(c, buf, size);
	else
		silent_text(c, buf, size);
}
