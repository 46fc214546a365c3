# SPDX-License-Identifier: BSD-2-Clause
# Also for the libraries that have no event loop.
io_file = declare_dependency(link_with: static_library('xbd_io_file', 'clofork.c', 'file.c', 'foreign.c', 'lock.c',
        'process.c', 'process_link.c', 'shmem.c', 'thread.c',
        dependencies: [base, dependency('threads')]),
    dependencies: base)
lib_io = static_library('xbd_io', 'pages.c', 'log.c', 'service.c', 'loop.c', 'loop_call.c', 'loop_request.c', 'loop_sleep.c', 'loop_task.c', 'loop_worker.c', 'netlink.c', 'parcel.c', 'process_name.c', 'spin.c', 'timers.c', 'unix.c', 'signals.c', 'cpu.c', 'daemon.c', 'disk.c', 'disk_op.c', 'disk_outage.c', 'disk_memory.c', 'disk_open.c', 'discard.c',
    include_directories: inc, dependencies: [base, dep_jansson, dep_mnl, dep_uring, dependency('threads')],
    override_options: datapath)
io = declare_dependency(link_with: lib_io, include_directories: inc, dependencies: [io_file, dep_jansson, dep_mnl, dep_uring])
