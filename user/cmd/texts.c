/* SPDX-License-Identifier: BSD-2-Clause */
/* The files of man/ and client/. ccache 4.7 misses their changes unless this mentions __TIME__. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "cmd/client.h"
#include "cmd/doc.h"

const char script_nbd[] = {
#embed "client/nbd.sh" suffix(, 0)
};

const char script_nvme[] = {
#embed "client/nvme.sh" suffix(, 0)
};

/* meson.build makes both lists from its names of the files. */
const struct page_text page_texts[] = {
#include "page_texts.h"
	{}};

static const char *const command_texts[CMD_ID_END] = {
#include "command_texts.h"
};

const char *cmd_examples(enum cmd_id id)
{
	const char *gap = strstr(command_texts[id] ?: "", "\n\n" EXAMPLE_INDENT);

	return gap ? gap + 2 : "";
}

char *cmd_explanation(enum cmd_id id)
{
	const char *text = command_texts[id], *examples = cmd_examples(id);
	char *copy;

	if (!text)
		return NULL;
	copy = strndup(text, strlen(text) - strlen(examples) - (*examples ? 2 : 0));
	XBD_ASSERT(copy);
	return copy;
}
