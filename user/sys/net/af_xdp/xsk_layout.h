/* SPDX-License-Identifier: BSD-2-Clause */
/* Where received bytes lie in a frame of the UMEM, and what that allows a zero-copy driver. */
#ifndef XBD_NET_XSK_LAYOUT_H
#define XBD_NET_XSK_LAYOUT_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define XSK_FRAME	    4096u
#define XSK_KERNEL_HEADROOM 256u /* XDP_PACKET_HEADROOM */

/* Copy mode: a fragment behind Ethernet, IPv4, UDP and our header starts at a multiple of 512. */
#define XSK_HEADROOM_COPY 150u
/* Zero-copy: i40e and ice round the buffer length up to this unit, and the NIC fills all of it. */
#define XSK_DRIVER_UNIT	      128u
#define XSK_HEADROOM_ZEROCOPY 0u
/* struct skb_shared_info with the largest CONFIG_MAX_SKB_FRAGS, 45. */
#define XSK_SHARED_INFO 768u
/* Bytes on the wire beyond the MTU: Ethernet header, two VLAN tags, FCS. */
#define XSK_LINK_OVERHEAD (14u + 8u + 4u)

_Static_assert((XSK_FRAME - XSK_KERNEL_HEADROOM - XSK_HEADROOM_ZEROCOPY) % XSK_DRIVER_UNIT == 0,
	       "a buffer length that the driver rounds up must still end within the frame");
_Static_assert(XSK_SHARED_INFO % XSK_DRIVER_UNIT == 0,
	       "a kernel that reserves the tailroom and rounds down must still take the MTU");

static inline uint32_t xsk_headroom(bool zerocopy)
{
	return zerocopy ? XSK_HEADROOM_ZEROCOPY : XSK_HEADROOM_COPY;
}

/* Bytes of a received packet that fit one buffer. */
static inline uint32_t xsk_buffer_len(bool zerocopy)
{
	return XSK_FRAME - XSK_KERNEL_HEADROOM - xsk_headroom(zerocopy);
}

/* The largest MTU at which every packet fits one buffer of a zero-copy driver. */
static inline uint32_t xsk_zerocopy_mtu_max(void)
{
	return xsk_buffer_len(true) - XSK_SHARED_INFO - XSK_LINK_OVERHEAD;
}

/*
 * May zero-copy packets span buffers? Few drivers offer it. Without commit 1ee1605138fc, i40e and
 * ice put skb_shared_info over the data, and in 6.12 their XDP_PASS corrupts such packets. Neither
 * fix can be probed. The source of 7.3.8 shows i40e to be safe, but not ice and idpf.
 */
static inline bool xsk_zerocopy_spans_buffers(const char *driver, const char *kernel_release)
{
	return !strcmp(driver, "i40e") && strverscmp(kernel_release, "7.3.8") >= 0 &&
	       !strstr(kernel_release, "-rc");
}

#endif
