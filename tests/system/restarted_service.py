# SPDX-License-Identifier: BSD-2-Clause
"""Clients that never reconnect, during restarts of the export service: ROUNDS RUN-DIR OTHER-RUN-DIR RESTART-COMMAND...

The volumes drive, running and paused have migration_guest.s. It also uses libnbd, fenced, idle and idle@s."""
import subprocess
import sys
import tempfile
import time

from nbd_client import READ, WRITE, Client, connect_as_new_process
from qemu_machine import vhost_options
from service_load import Guest, expect, start_fio, stop_fio

rounds, here, there, restart = int(sys.argv[1]), sys.argv[2], sys.argv[3], sys.argv[4:]


def connect(directory, name):
    return Client(f"{directory}/{name.split('@')[0]}.nbd", name.encode(), connect=connect_as_new_process)


def write(client, byte):
    return client.request(WRITE, 1 << 20, 4096, bytes([byte]) * 4096)[0]


def may_write(client):
    try:
        return not write(client, 9)
    except TimeoutError:
        sys.exit("FAIL: a writer gets no reply")
    except OSError:
        return False


def restart_beside(guests):
    process, end = subprocess.Popen(restart), None
    for guest in guests:
        guest.sample(True)
    while end is None or min(guest.moved for guest in guests) < end:
        for guest in guests:
            guest.sample(False)
            expect(time.monotonic() - guest.moved < 60, "a guest does not write")
        if end is None and process.poll() is not None:
            end = time.monotonic()
        time.sleep(0.02)
    expect(not process.returncode, "the restart has failed")


def check_old_writers():
    """One is fenced before a restart, and one only loses its volume, to a reader."""
    old = connect(here, "fenced")
    expect(not write(old, 1), "the first writer cannot write")
    new = connect(there, "fenced")
    expect(not write(new, 2), "the second writer cannot write")
    subprocess.run(restart, check=True)
    expect(not may_write(old), "a restart has let a fenced writer write")
    new.close()
    lender = connect(here, "fenced")
    expect(lender.request(READ, 1 << 20, 1) == (0, b"\2"), "the second writer's data is lost")
    expect(not write(lender, 3), "a new writer cannot write")
    reader = connect(there, "fenced")
    expect(reader.request(READ, 1 << 20, 1) == (0, b"\3"), "the other host reads stale data")
    subprocess.run(restart, check=True)
    expect(not write(lender, 4), "a restart has fenced a writer, although no other host has written")


def main(directory):
    fio = start_fio(here, directory)
    idle, snapshot = connect(here, "idle"), connect(here, "idle@s")
    expect(not write(idle, 1), "the idle client cannot write")
    paused = Guest(*vhost_options(f"{here}/paused.vhost", 16, reconnects=False))
    paused.call("stop")
    guests = [Guest("-m", "16", "-drive", f"file=nbd+unix:///drive?socket={here}/drive.nbd,format=raw,if=virtio,werror=report"),
              Guest(*vhost_options(f"{here}/running.vhost", 16, reconnects=False))]
    for _ in range(rounds - 1):
        restart_beside(guests)
    late = Client(f"{here}/idle.nbd", b"idle", connect=lambda s, path: (s.connect(path), restart_beside(guests)))
    paused.call("cont")
    for guest in [*guests, paused]:
        guest.await_writes()
        guest.end()
    expect(not write(idle, 2), "the idle client cannot write after the restarts")
    expect(late.request(READ, 1 << 20, 1) == (0, b"\2"), "the client that was in its handshake reads stale data")
    expect(snapshot.request(READ, 1 << 20, 1) == (0, b"\0"), "the snapshot has changed")
    print(f"{rounds} restarts; longest pauses: libnbd {stop_fio(fio, directory):.2f} s, "
          f"-drive {guests[0].pause:.2f} s, vhost-user {guests[1].pause:.2f} s")
    check_old_writers()


with tempfile.TemporaryDirectory() as temporary:
    main(temporary)
