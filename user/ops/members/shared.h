/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The settings that all hosts may share. The roster's `settings` has their values as text. None of
 * them runs a command, names a file or grants access to a volume. No I/O.
 */
#ifndef XBD_MEMBERS_SHARED_H
#define XBD_MEMBERS_SHARED_H

#include "ops/members/upgrade_plan.h"

#define SHARED_VALUE_MAX 520

struct shared_setting {
	const char *name;
	unsigned readers; /* a bit for each enum daemon_kind that reads it when it starts */
};

/* Ends with a name that is NULL. */
extern const struct shared_setting shared_settings[];

const struct shared_setting *shared_find(const char *name);
/* `canonical` gets the value as conf_value_text() has it. 0 or -XBD_ECONFIG. */
int shared_check(const char *name, const char *value, char canonical[SHARED_VALUE_MAX], char *why,
		 size_t why_size);
/* For a value that a person gives. A list must be valid, and gets the form that older hosts read.
 */
int shared_check_new(const char *name, const char *value, char canonical[SHARED_VALUE_MAX],
		     char *why, size_t why_size);
/* The text of CONF_SHARED_FILE, without what this version refuses. The caller frees it. */
char *shared_format(const json_t *roster);

#endif
