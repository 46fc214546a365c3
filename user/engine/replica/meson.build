# SPDX-License-Identifier: BSD-2-Clause
replica_src = files('ack.c', 'answer.c', 'assembly.c', 'book.c', 'burst.c', 'change.c', 'compare.c',
    'copy.c', 'crash.c', 'create.c', 'cuts.c', 'damage.c', 'fair.c', 'forward.c', 'gather.c', 'hosts.c',
    'info.c', 'lease.c', 'peek.c', 'promise.c', 'read.c', 'repaired.c', 'replica.c', 'request.c', 'reserve.c', 'shard.c', 'state.c',
    'sync.c', 'use.c', 'write.c')
lib_replica = static_library('xbd_replica', replica_src, include_directories: inc, override_options: datapath)
replica = declare_dependency(link_with: lib_replica, include_directories: inc, dependencies: [core])
