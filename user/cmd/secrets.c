/* SPDX-License-Identifier: BSD-2-Clause */
#include "cmd/secrets.h"

#include <sys/stat.h>
#include <unistd.h>

#include "ops/members/token.h"

#define KEY_COMMAND "-key-command"
#define TOKEN_MIN   40u /* a shorter word is a name, or too little of a token */

static bool is_secret(const char *before, const char *word)
{
	const char *token = strstr(word, TOKEN_PREFIX), *option = strstr(before, KEY_COMMAND);

	return (token && strlen(token) >= TOKEN_MIN) || strstr(word, KEY_COMMAND "=") ||
	       (*before == '-' && option && !strcmp(option, KEY_COMMAND));
}

void secrets_hide_arguments(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		char *copy = is_secret(argv[i - 1], argv[i]) ? strdup(argv[i]) : NULL;

		if (!copy)
			continue;
		memset(argv[i], '*', strlen(copy));
		argv[i] = copy;
	}
}

static bool prints_secret(enum cmd_id id)
{
	return id == CMD_cluster_init || id == CMD_cluster_invite || id == CMD_volume_publish ||
	       id == CMD_client_rekey || id == CMD_send;
}

/* The shell has created the file of a redirection with its umask, which is usually 022. */
int secrets_protect_output(struct cli *c)
{
	struct stat st;

	if (!prints_secret(c->line.cmd->id) || fstat(STDOUT_FILENO, &st) || !S_ISREG(st.st_mode) ||
	    !(st.st_mode & 077) || !fchmod(STDOUT_FILENO, st.st_mode & 0700))
		return CMD_OK;
	return cli_error(
		c, -ERR_UNSAFE,
		"other users have access to the output file, and its mode cannot be changed "
		"(%s): redirect to a new file after \"umask 077\", or to a pipe",
		strerror(errno));
}
