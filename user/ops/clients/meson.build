# SPDX-License-Identifier: BSD-2-Clause
ops_src += files('portals.c', 'publish.c', 'record.c')
