/* SPDX-License-Identifier: BSD-2-Clause */
#include "sys/config/uuid.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "sys/config/text.h"

void xbd_uuid_text(const struct xbd_uuid *u, char out[XBD_UUID_TEXT])
{
	for (int i = 0; i < 16; i++) {
		if (i == 4 || i == 6 || i == 8 || i == 10)
			*out++ = '-';
		*out++ = "0123456789abcdef"[u->b[i] >> 4];
		*out++ = "0123456789abcdef"[u->b[i] & 15];
	}
	*out = 0;
}

int xbd_uuid_parse(const char *text, struct xbd_uuid *u)
{
	char hex[2 * sizeof(u->b) + 1] = "";
	struct xbd_uuid v;

	if (strlen(text) != XBD_UUID_TEXT - 1)
		return -EINVAL;
	(void)sscanf(text, "%8c-%4c-%4c-%4c-%12c", hex, hex + 8, hex + 12, hex + 16, hex + 20);
	if (text_hex(hex, v.b, sizeof(v.b)) != sizeof(v.b))
		return -EINVAL;
	*u = v;
	return 0;
}

int xbd_random(void *buf, uint32_t len)
{
	uint8_t *p = buf;

	while (len) {
		ssize_t n = getrandom(p, len, 0);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		p += n;
		len -= (uint32_t)n;
	}
	return 0;
}

int xbd_uuid_random(struct xbd_uuid *u)
{
	struct xbd_uuid v;
	int err = xbd_random(&v, sizeof(v));

	if (err)
		return err;
	v.b[6] = (v.b[6] & 0x0f) | 0x40;
	v.b[8] = (v.b[8] & 0x3f) | 0x80;
	*u = v;
	return 0;
}
