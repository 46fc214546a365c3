# SPDX-License-Identifier: BSD-2-Clause
# The device has no I/O, and links nothing but the block layer.
vhost_device_sources = files('memory.c', 'chain.c', 'ring.c', 'request.c', 'message.c', 'device.c')
vhost_device = declare_dependency(dependencies: block, link_with: static_library('xbd_vhost_device',
    vhost_device_sources, dependencies: block, override_options: datapath))
vhost = declare_dependency(dependencies: [vhost_device, io], link_with: static_library('xbd_vhost', 'mapping.c',
    'parking.c', 'server.c',
    dependencies: [vhost_device, io], override_options: datapath))
