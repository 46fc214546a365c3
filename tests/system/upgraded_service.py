# SPDX-License-Identifier: BSD-2-Clause
"""Clients during an upgrade of the export services of h1 and h2: DIRECTORY NEW-XBD UNIT-OF-H1 UNIT-OF-H2 [CASE...]

Each case runs with an NBD writer and with a vhost-user writer on h1, each on a volume of its own. It is a generator
with three steps: before the upgrade of h1, while h1 has no service, and afterwards. Then h2 is upgraded, h1 restarts
again, and Volume.check_all() tries every client."""
import concurrent.futures
import errno
import itertools
import os
import pathlib
import re
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import traceback

import nbd_client
import vhost_client
from nbd_client import READ, WRITE
from qemu_machine import vhost_options, wait_until
from service_load import Guest, expect, start_fio, stop_fio

DIR, NEW_XBD = sys.argv[1:3]
UNITS = {"h1": int(sys.argv[3]), "h2": int(sys.argv[4])}
BLOCK, SHARD = 4096, 128 << 20
FIRST, SECOND = BOTH = 0, SHARD  # a block in each shard
numbers = itertools.count(1)


def xbd(host, line):
    r = subprocess.run([f"{DIR}/{host}.xbd", "--config", f"{DIR}/{host}.conf", *line.split()],
                       capture_output=True, text=True, timeout=90, check=False)
    assert not r.returncode, f"{line}: {r.stderr}"
    return r.stdout


def await_closing(host, name):
    wait_until(lambda: name not in xbd(host, "worker list").split(), f"{host} does not close {name}")


class Nbd:
    """The export takes all connections of this process for one client, unless is_new_process."""
    FENCED = errno.ESHUTDOWN

    def __init__(self, host, name, is_new_process=False):
        self.path, self.name = f"{DIR}/{host}/{name.split('@')[0]}.nbd", name.encode()
        self.connections = []
        self.connect(nbd_client.connect_as_new_process if is_new_process else socket.socket.connect)

    def connect(self, how=socket.socket.connect):
        self.connections.append(nbd_client.Client(self.path, self.name, connect=how))

    def close(self):
        while self.connections:
            self.connections.pop().close()

    def reconnect(self):
        """The old connection stays open: a process that closes all of them without an error is a new client."""
        self.connect()

    def send(self, command, offset, length, data=b""):
        self.connections[-1].send(command, offset, length, 1, data)

    def has_reply(self, seconds):
        return bool(select.select([self.connections[-1].s], [], [], seconds)[0])

    def reply(self):
        return self.connections[-1].reply()[1:]


class Vhost(vhost_client.Client):
    FENCED = vhost_client.IOERR

    def __init__(self, host, name):
        super().__init__(f"{DIR}/{host}/{name}.vhost")

    def reconnect(self):
        self.close()
        self.connect()


class Volume:
    """Has two shards, and knows what each of its blocks must hold."""

    def __init__(self, name, kind):
        self.name, self.kind = name, kind
        self.blocks = dict.fromkeys(BOTH, bytes(BLOCK))
        self.writing = {}  # by client: its write in flight
        self.current, self.old = [], []  # the clients that check_all() tries
        xbd("h1", f"volume create {name} --size {2 * SHARD} --shard-size {SHARD} --thin")
        wait_until(lambda: all(os.path.exists(f"{DIR}/{host}/{name}.vhost") for host in UNITS), f"{name} is not offered")

    def start_writer(self, offsets=BOTH):
        writer = self.kind("h1", self.name)
        self.write(writer, offsets)
        return writer

    def connect(self, host):
        return Nbd(host, self.name, is_new_process=True)

    def overwrite(self, offset):
        """Returns the writer on h2."""
        rival = self.connect("h2")
        self.write(rival, [offset])
        return rival

    def lend(self):
        """Returns the reader on h2."""
        reader = self.connect("h2")
        self.verify(reader)
        return reader

    def begin_write(self, client, offset):
        data = struct.pack("<Q", next(numbers)) * (BLOCK // 8)
        self.writing[client] = offset, data
        client.send(WRITE, offset, BLOCK, data)

    def end_write(self, client):
        offset, data = self.writing.pop(client)
        error = client.reply()[0]
        assert not error, f"a current writer gets error {error}"
        self.blocks[offset] = data

    def end_old_write(self, client):
        error = client.reply()[0]
        assert error == client.FENCED, f"an old writer gets error {error}" if error else "an old writer has written"

    def write(self, client, offsets=BOTH):
        for offset in offsets:
            self.begin_write(client, offset)
            self.end_write(client)

    def verify(self, client, blocks=None):
        for offset, data in (blocks or self.blocks).items():
            client.send(READ, offset, BLOCK)
            error, found = client.reply()
            assert not error, f"a read at {offset} gets error {error}"
            assert found == data, f"the block at {offset} has write {found[:8].hex()} instead of {data[:8].hex()}"

    def expect_current(self, client):
        self.verify(client)
        self.write(client)
        self.verify(client)

    def expect_fenced(self, client):
        for offset in BOTH:
            self.begin_write(client, offset)
            self.end_old_write(client)

    def check_all(self):
        """Old writers fail whichever host owns the volume, also on a new connection."""
        for client in self.old:
            self.expect_fenced(client)
        for client in self.current:
            self.expect_current(client)
        for host in UNITS:
            reader = self.connect(host)
            self.verify(reader)
            for client in self.old:
                self.expect_fenced(client)
                client.reconnect()
                self.expect_fenced(client)
            self.verify(reader)


def fenced_at_a_standby(v):
    writer, rival = v.start_writer(), v.overwrite(FIRST)
    v.expect_fenced(writer)
    yield
    v.expect_current(rival)
    yield
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def fenced_at_the_owner(v):
    """The volume has returned to h1 for a new writer, so the parcel's epochs do not give the old one away."""
    writer = v.start_writer()
    v.overwrite(FIRST).close()
    v.expect_fenced(writer)
    successor = Vhost("h1", v.name)
    v.expect_current(successor)
    yield
    yield
    v.expect_fenced(writer)
    v.expect_current(successor)
    v.old, v.current = [writer], [successor]


def idle_beside_a_successor(v):
    """As before, but the old writer has sent nothing since."""
    writer = v.start_writer()
    v.overwrite(SECOND).close()
    successor = Vhost("h1", v.name)
    v.expect_current(successor)
    yield
    yield
    v.expect_fenced(writer)
    v.old, v.current = [writer], [successor]


def unjudged(v, offset=FIRST):
    """h1 is a standby, and has had no reason to find out that h2 has written."""
    writer, rival = v.start_writer(), v.overwrite(offset)
    yield
    yield
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def unjudged_in_the_second_shard(v):
    return unjudged(v, SECOND)


def unjudged_with_a_write_in_flight(v):
    writer, rival = v.start_writer(), v.overwrite(SECOND)
    yield
    v.begin_write(writer, FIRST)
    yield
    v.end_old_write(writer)
    v.old, v.current = [writer], [rival]


def unjudged_without_an_owner(v):
    """h2 has closed the volume, and has written only to a shard that the writer never touched."""
    writer = v.start_writer([FIRST])
    v.overwrite(SECOND).close()
    await_closing("h2", v.name)
    yield
    yield
    v.expect_fenced(writer)
    v.old = [writer]


def unjudged_until_the_next_restart(v):
    v.old = [v.start_writer()]
    v.overwrite(SECOND).close()
    yield
    yield


def unjudged_until_the_volume_returns(v):
    writer = v.start_writer()
    v.overwrite(SECOND).close()
    yield
    yield
    successor = Vhost("h1", v.name)
    v.expect_current(successor)
    v.expect_fenced(writer)
    v.old, v.current = [writer], [successor]


def overwritten_during_the_restart(v):
    """A service may keep h2 waiting until it is back."""
    writer, rival = v.start_writer(), v.connect("h2")
    yield
    v.begin_write(rival, SECOND)
    rival.has_reply(2)
    yield
    v.end_write(rival)
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def overwritten_after_the_upgrade(v):
    """Only the release has seen this client write."""
    writer = v.start_writer()
    yield
    yield
    v.verify(writer)
    rival = v.overwrite(SECOND)
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def owner_with_a_write_in_flight(v):
    writer = v.start_writer()
    yield
    v.begin_write(writer, SECOND)
    yield
    v.end_write(writer)
    v.current = [writer]


def lent(v):
    """h2 owns the volume during the upgrade, and has only read."""
    writer, reader = v.start_writer(), v.lend()
    yield
    v.verify(reader)
    yield
    v.expect_current(writer)
    v.verify(reader)
    v.current = [writer]


def lent_and_closed(v):
    writer = v.start_writer()
    v.lend().close()
    await_closing("h2", v.name)
    yield
    yield
    v.expect_current(writer)
    v.current = [writer]


def lent_until_the_next_restart(v):
    v.current = [v.start_writer()]
    reader = v.lend()
    yield
    yield
    v.verify(reader)


def lent_and_then_overwritten(v):
    writer, reader = v.start_writer(), v.lend()
    yield
    yield
    v.write(reader, [SECOND])
    v.expect_fenced(writer)
    v.old, v.current = [writer], [reader]


def reconnects_as_fenced(v):
    """Nothing is parked: the writer is known only by the record that the release has left."""
    writer, rival = v.start_writer(), v.overwrite(SECOND)
    v.expect_fenced(writer)
    writer.close()
    await_closing("h1", v.name)
    yield
    yield
    writer.connect()
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def reconnects_as_unjudged(v):
    writer, rival = v.start_writer(), v.overwrite(SECOND)
    yield
    yield
    writer.reconnect()
    v.expect_fenced(writer)
    v.old, v.current = [writer], [rival]


def reconnects_as_lender(v):
    writer, reader = v.start_writer(), v.lend()
    yield
    yield
    writer.reconnect()
    v.expect_current(writer)
    v.verify(reader)
    v.current = [writer]


def returns_to_a_closed_volume(v, is_overwritten=False):
    """Only the guest's own record shows when it could last write."""
    writer = v.start_writer([FIRST])
    writer.close()
    (v.overwrite(SECOND) if is_overwritten else v.lend()).close()
    for host in UNITS:
        await_closing(host, v.name)
    yield
    yield
    writer.connect()
    (v.expect_fenced if is_overwritten else v.expect_current)(writer)
    (v.old if is_overwritten else v.current).append(writer)


def returns_to_an_overwritten_volume(v):
    return returns_to_a_closed_volume(v, is_overwritten=True)


def reader_of_an_overwritten_volume(v):
    """A client that has never written is no old writer."""
    reader = v.kind("h1", v.name)
    v.verify(reader)
    v.overwrite(SECOND).close()
    yield
    yield
    v.verify(reader)
    v.current = [reader]


def reader_of_a_snapshot(v):
    writer = v.start_writer()
    xbd("h1", f"snapshot create {v.name}@s")
    reader, frozen = Nbd("h1", f"{v.name}@s", is_new_process=True), dict(v.blocks)
    v.write(writer)
    v.verify(reader, frozen)
    yield
    yield
    v.verify(reader, frozen)
    v.expect_current(writer)
    v.verify(reader, frozen)
    v.current = [writer]


CASES = {case.__name__: case for case in (
    fenced_at_a_standby, fenced_at_the_owner, idle_beside_a_successor, unjudged, unjudged_in_the_second_shard,
    unjudged_with_a_write_in_flight, unjudged_without_an_owner, unjudged_until_the_next_restart,
    unjudged_until_the_volume_returns, overwritten_during_the_restart, overwritten_after_the_upgrade,
    owner_with_a_write_in_flight, lent, lent_and_closed, lent_until_the_next_restart, lent_and_then_overwritten,
    reconnects_as_fenced, reconnects_as_unjudged, reconnects_as_lender, returns_to_a_closed_volume,
    returns_to_an_overwritten_volume, reader_of_an_overwritten_volume, reader_of_a_snapshot)}


def run_case(case, name, kind):
    volume = Volume(name, kind)
    yield
    yield from case(volume)
    yield
    volume.check_all()


def run_step(when, runs):
    """The cases mostly wait, so they run side by side."""
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
        errors = {name: pool.submit(next, run, None) for name, run in runs.items()}
    errors = {name: step.exception() for name, step in errors.items() if step.exception()}
    for name, error in errors.items():
        lines = ", ".join(str(frame.lineno) for frame in traceback.extract_tb(error.__traceback__) if frame.filename == __file__)
        print(f"FAIL: {name}, {when}: {error!r} (lines {lines})", flush=True)
        subprocess.run(["grep", "-F", f"[{name}]", *(f"{host}.log" for host in UNITS)], cwd=DIR, check=False)
    expect(not errors, f"{len(errors)} of {len(runs)} cases")
    print(f"{when}: {time.monotonic() - began:.1f} s", flush=True)


def list_lines(host, pattern):
    return re.findall(pattern, pathlib.Path(f"{DIR}/{host}.out").read_text("ascii"), re.M)


def upgrade(host, meanwhile=lambda: None):
    starts = len(list_lines(host, "^starting"))
    os.remove(f"{DIR}/{host}.xbd")
    os.kill(UNITS[host], signal.SIGHUP)
    wait_until(lambda: len(list_lines(host, "^starting")) > starts, f"the service of {host} does not stop")
    meanwhile()
    os.symlink(NEW_XBD, f"{DIR}/{host}.xbd")
    wait_until(lambda: len(list_lines(host, r"^ready \d")) > starts, f"the service of {host} does not start")
    supervisor = list_lines(host, r"^ready (\d+)")[-1]
    expect(os.path.samefile(f"/proc/{supervisor}/exe", NEW_XBD), f"{host} runs another program")


def run_vhost_load(volume, client, stop):
    """The guests write only to the first shard."""
    while not stop.wait(0.005):
        volume.expect_current(client)


def main(pool, stop):
    runs = {}
    for case, kind in itertools.product(sys.argv[5:] or CASES, (Nbd, Vhost)):
        name = f"{kind.__name__.lower()}-{case}"
        if kind is Vhost or not case.startswith("returns_"):  # an NBD client that has left is a new one
            runs[name] = run_case(CASES[case], name, kind)
    run_step("at its creation", runs)
    Volume("libnbd", Nbd)
    fio = start_fio(f"{DIR}/h1", DIR, f"--offset={SHARD - (4 << 20)}")
    shards = Volume("shards", Vhost)
    load = pool.submit(run_vhost_load, shards, shards.start_writer(), stop)
    guests = [Guest("-m", "16", "-drive", f"file=nbd+unix:///drive?socket={DIR}/h1/drive.nbd,format=raw,if=virtio,werror=report"),
              Guest(*vhost_options(f"{DIR}/h1/running.vhost", 16, reconnects=False))]

    run_step("before the upgrade", runs)
    upgrade("h1", lambda: run_step("during the upgrade", runs))
    run_step("after the upgrade", runs)
    for guest in guests:
        guest.await_writes()
    upgrade("h2")
    upgrade("h1")
    run_step("after the upgrade of h2 and another restart", runs)

    for guest in guests:
        guest.await_writes()
        guest.end()
    stop.set()
    load.result()
    print(f"{len(runs)} cases pass; the longest request of fio took {stop_fio(fio, DIR):.2f} s")


with concurrent.futures.ThreadPoolExecutor() as background:
    stop_load = threading.Event()
    try:
        main(background, stop_load)
    finally:
        stop_load.set()
