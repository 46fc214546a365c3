/* SPDX-License-Identifier: BSD-2-Clause */
/* The methods of all services. */
#ifndef XBD_CSI_METHODS_H
#define XBD_CSI_METHODS_H

#include "platform/csi/call.h"

#define IDENTITY     "/csi.v1.Identity/"
#define CONTROLLER   "/csi.v1.Controller/"
#define NODE	     "/csi.v1.Node/"
#define REGISTRATION "/pluginregistration.Registration/"

/* path, type of the request, function. A function that sets no reply returns an empty one. */
#define METHODS(X)                                                                                 \
	X(IDENTITY "GetPluginInfo", empty, identity_get_info)                                      \
	X(IDENTITY "GetPluginCapabilities", empty, identity_get_capabilities)                      \
	X(IDENTITY "Probe", empty, identity_probe)                                                 \
	X(CONTROLLER "ControllerGetCapabilities", empty, controller_get_capabilities)              \
	X(CONTROLLER "CreateVolume", create, controller_create)                                    \
	X(CONTROLLER "DeleteVolume", id, controller_delete)                                        \
	X(CONTROLLER "ControllerPublishVolume", attach, controller_attach)                         \
	X(CONTROLLER "ControllerUnpublishVolume", detach, controller_detach)                       \
	X(CONTROLLER "ValidateVolumeCapabilities", validate, controller_validate)                  \
	X(CONTROLLER "GetCapacity", capacity, controller_get_capacity)                             \
	X(CONTROLLER "ControllerExpandVolume", expand, controller_expand)                          \
	X(CONTROLLER "ControllerModifyVolume", modify, controller_modify)                          \
	X(CONTROLLER "ControllerGetVolume", id, controller_get_volume)                             \
	X(CONTROLLER "CreateSnapshot", take_snapshot, controller_create_snapshot)                  \
	X(CONTROLLER "DeleteSnapshot", id, controller_delete_snapshot)                             \
	X(CONTROLLER "ListSnapshots", list_snapshots, controller_list_snapshots)                   \
	X(NODE "NodeGetCapabilities", empty, node_get_capabilities)                                \
	X(NODE "NodeGetInfo", empty, node_get_info)                                                \
	X(NODE "NodeStageVolume", stage, node_stage)                                               \
	X(NODE "NodeUnstageVolume", volume_path, node_unstage)                                     \
	X(NODE "NodePublishVolume", publish, node_publish)                                         \
	X(NODE "NodeUnpublishVolume", volume_path, node_unpublish)                                 \
	X(NODE "NodeGetVolumeStats", volume_path, node_get_stats)                                  \
	X(NODE "NodeExpandVolume", node_expand, node_expand)                                       \
	X(REGISTRATION "GetInfo", empty, registration_get_info)                                    \
	X(REGISTRATION "NotifyRegistrationStatus", registration_status, registration_notify)

#define X(path, type, function) int function(struct call *c);
METHODS(X)
#undef X

#endif
