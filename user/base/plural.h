/* SPDX-License-Identifier: BSD-2-Clause */
/* Words that agree with a count: printf("%u node%s %s", n, PLURAL(n), PLURAL_OF(n, "is", "are")) */
#ifndef XBD_BASE_PLURAL_H
#define XBD_BASE_PLURAL_H

#define PLURAL_OF(n, one, many) ((n) == 1 ? (one) : (many))
#define PLURAL(n)		PLURAL_OF(n, "", "s")

#endif
