# SPDX-License-Identifier: BSD-2-Clause
"""Clients outside the cluster: XBD DIRECTORY NET SERVICE-PIDS SCENARIO... Host hN has the address NET.N."""
import copy
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time

from nvme_client import (AUTH_RECEIVE, AUTH_SEND, BUSY, FABRICS, INACCESSIBLE, INVALID_HOST, NOT_ALLOWED, READ, Controller,
                         Identity, Queue, Refused, discover)

XBD, DIR, NET, SERVICES = sys.argv[1:5]
H1, H2 = f"{NET}.1", f"{NET}.2"
OLD, NEW = b"o" * 4096, b"n" * 4096


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)


def xbd(line, refusal=None, host="h1"):
    r = run(XBD, "--config", f"{DIR}/{host}.conf", *line.split())
    assert bool(r.returncode) == bool(refusal) and (refusal or "") in r.stderr, f"{line}: {r.stdout}{r.stderr}"
    return r.stdout


def publish(volume, client, options="", create=""):
    if create is not None:
        xbd(f"volume create {volume} --size 8M --thin {create}")
        xbd(f"volume standby {volume} h1,h2")
    return Identity(xbd(f"volume publish {volume} {client} --nqn nqn.2014-08.org.example:{client} {options}"))


def await_true(what, condition):
    end = time.monotonic() + 40
    while not condition():
        assert time.monotonic() < end, f"not {what}: {xbd('client list')}"
        time.sleep(0.1)


def failure_of(action):
    """The status of the refusal, or None if the connection has ended."""
    try:
        action()
    except Refused as e:
        return e.args[0]
    except ConnectionError:
        return None
    raise AssertionError("it was accepted")


def paths_of(client):
    entry = next(c for c in json.loads(xbd("client list --json"))["clients"] if c["name"] == client)
    return [entry["volumes"][0][state] for state in ("active", "standby", "nbd")]


def status():
    return json.loads(run(XBD, "--config", f"{DIR}/h1.conf", "status", "--json").stdout)


def has_finding(code, text=""):
    return any(w["code"] == code and text in w["text"] for w in status()["warnings"])


def local_io(volume, command, host="h1"):
    return run("qemu-io", "-f", "raw", "-c", command, f"nbd+unix:///{volume}?socket={DIR}/{host}/{volume}.nbd")


def requests():
    with open(os.open(f"{DIR}/keys/secret", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as f:
        print(os.urandom(32).hex(), file=f)
    web = publish("secret", "web", create="--encrypt")
    a = Controller(H1, web, "secret").await_active()
    data = os.urandom(128 << 10)
    a.write(4096, data)
    assert a.read(4096, len(data)) == data
    a.zero(8192, 4096)
    a.discard(16384, 8192)
    assert a.read(4096, 24576) == data[:4096] + bytes(4096) + data[8192:12288] + bytes(8192) + data[20480:24576]
    for store in "123":
        with open(f"{DIR}/s{store}", "rb") as f:
            assert data[-64:] not in f.read()
    assert failure_of(lambda: a.read(8 << 20, 4096)) == 0x4080
    b = Controller(H2, web, "secret")
    xbd("volume resize secret --size 16M")
    await_true("grown", lambda: a.size() == b.size() == 16 << 20)
    a.write(15 << 20, NEW)
    xbd("volume set secret --max-iops 20")
    await_true("limited", lambda: seconds_of(lambda: [a.read(0, 4096) for _ in range(20)]) > 0.8)
    xbd("snapshot create secret@s")
    xbd("snapshot rollback secret@s", "is published to client web")
    a.close()
    b.close()
    xbd("volume standby secret --none", "is published to client web")
    xbd("volume delete secret --with-snapshots", "is published to client web")

    # Linux would wait for a minute on a connection that is closed instead.
    locked = publish("keyless", "locked", create="--encrypt")
    os.remove(f"{DIR}/keys/" + json.loads(xbd("volume info keyless --json"))["uuid"])
    assert failure_of(lambda: Controller(H2, locked, "keyless")) == BUSY
    await_true("explained", lambda: has_finding("CLIENT_REFUSED", "no key for volume keyless"))
    assert has_finding("CLIENT_WAITING", "client locked")


def seconds_of(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def failover():
    db = publish("moves", "db")
    a = Controller(H1, db, "moves", keep_alive_ms=3000).await_active()
    await_true("warned", lambda: has_finding("CLIENT_PATHS_MISSING", "h2"))
    b = Controller(H2, db, "moves", keep_alive_ms=3000)
    assert a.id != b.id and not b.is_active()
    assert failure_of(lambda: b.write(0, OLD)) == INACCESSIBLE
    await_true("listed", lambda: paths_of("db") == [["h1"], ["h2"], []])
    assert not has_finding("CLIENT_PATHS_MISSING", "db")
    # A write that the client has given up arrives late: with its successor on another host, and on the same.
    for old, new in ((a, lambda: b), (b, lambda: Controller(H2, db, "moves"))):
        old.is_abandoned = True
        successor = new().await_active()
        successor.write(0, NEW)
        assert failure_of(lambda: old.write(0, OLD)) is None
        assert successor.read(0, 4096) == NEW
    a = Controller(H1, db, "moves")
    xbd("volume handover moves")
    assert a.await_active().read(0, 4096) == NEW and failure_of(lambda: successor.write(0, OLD)) is None
    # A restart of the service ends its paths.
    b = Controller(H2, db, "moves")
    os.kill(int(SERVICES.split(",")[0]), signal.SIGHUP)
    assert b.await_active().read(0, 4096) == NEW
    b.close()


def sharing():
    xbd("volume create both --size 8M --thin")
    await_true("offered", lambda: os.path.exists(f"{DIR}/h2/both.nbd"))
    with subprocess.Popen(["qemu-io", "-f", "raw", f"nbd+unix:///both?socket={DIR}/h2/both.nbd"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as local:
        print("write 0 4k", file=local.stdin, flush=True)
        assert "wrote" in local.stdout.readline()
        xbd("volume publish both one --nqn nqn.2014-08.org.example:one", ", or add --shared if")
    one = publish("both", "one", create=None)
    assert sorted(address for _, address in discover(H2, one)) == [H1, H2]
    assert "is published to client one" in local_io("both", "read 0 4k").stderr
    xbd("export both", "is published to client one")
    xbd("volume publish both two --nqn nqn.2014-08.org.example:two", "add --shared")
    first, second = [Controller(H1, one, "both").await_active()], [Controller(H2, one, "both")]
    two = publish("both", "two", "--shared", create=None)
    assert "connected, shared" in xbd("client list")
    assert "published   to one\npublished   to two\n" in xbd("volume info both")
    assert json.loads(xbd("--json volume info both"))["published_to"] == ["one", "two"]
    first.append(Controller(H1, two, "both").await_active())
    second.append(Controller(H2, two, "both"))
    for i, path in enumerate(first):
        path.write(i * 4096, bytes([i + 1]) * 4096)
    assert local_io("both", "read -P 2 4k 4k").returncode == 0
    for path in first:
        path.close()
    for path in second:
        assert path.await_active().read(0, 8192) == b"\1" * 4096 + b"\2" * 4096
    time.sleep(3)
    assert all(path.is_active() for path in second)
    for path in second:
        path.close()


def read_challenge(identity, subsystem):
    q = Queue(H1)
    with q.s:
        q.connect(identity.nqn, subsystem)
        q.run(FABRICS, AUTH_SEND, (0xe9010100,), struct.pack("<4xHBB4B30s30s", 7, 0, 1, 1, 0, 1, 1, b"\1", b"\0"))
        return q.run(FABRICS, AUTH_RECEIVE, (0xe9010100,), length=4096)[1][16:48]


def access():
    own, other = publish("own", "own"), publish("other", "other")
    subsystem = own.find_subsystem(H1, "own")
    assert discover(H1, own) == [(subsystem, H1), (subsystem, H2)]
    path = Controller(H1, own, "own").await_active()
    path.write(0, NEW)

    stranger, thief, guesser = copy.copy(own), copy.copy(other), copy.copy(own)
    stranger.nqn, guesser.secret = own.nqn + "x", other.secret
    thief.uuids, thief.subsystems = own.uuids, own.subsystems
    assert failure_of(lambda: discover(H1, stranger)) == INVALID_HOST
    assert failure_of(lambda: Controller(H1, thief, "own")) == INVALID_HOST
    assert failure_of(lambda: Controller(H1, guesser, "own")) == BUSY
    assert failure_of(lambda: discover(H1, guesser)) == BUSY
    await_true("reported", lambda: has_finding("CLIENT_REFUSED", "its secret is wrong"))
    q = Queue(H1)
    q.connect(own.nqn, subsystem, path.id)
    assert failure_of(lambda: q.run(READ, 1, length=path.block)) == BUSY

    assert read_challenge(own, subsystem) != read_challenge(own, subsystem)
    with open(f"{DIR}/connect.sh", "w", encoding="ascii") as script:
        os.fchmod(script.fileno(), 0o644)
        subprocess.run([XBD, "--config", f"{DIR}/h1.conf", "volume", "publish", "own", "own"], stdout=script,
                       stderr=subprocess.DEVNULL, check=True)
    assert [os.stat(f"{DIR}/{name}").st_mode & 0o077 for name in ("connect.sh", "meta/clients")] == [0, 0]

    xbd("volume publish own own --no-secret", "needs --address")
    near = publish("near", "near", f"--no-secret --address {NET}.9")
    assert not near.secret and failure_of(lambda: discover(H1, near, f"{NET}.8")) == NOT_ALLOWED
    Controller(H1, near, "near", f"{NET}.9").await_active().close()
    assert failure_of(lambda: Controller(H1, near, "near", f"{NET}.8")) == NOT_ALLOWED
    assert failure_of(lambda: Controller(H1, publish("tls", "tls", "--with-tls"), "tls")) == NOT_ALLOWED

    # Connections that say nothing displace only each other.
    crowd = [socket.create_connection((H1, 4420), 30, (f"{NET}.7", 0)) for _ in range(600)]
    assert not crowd[0].recv(1)
    assert discover(H1, own, f"{NET}.9") and path.read(0, 4096) == NEW
    path.close()


def revocation():
    old = publish("taken", "gone")
    path, standby = Controller(H1, old, "taken").await_active(), Controller(H2, old, "taken")
    new = Identity(xbd("client rekey gone"))
    assert failure_of(lambda: path.write(0, OLD)) is None and failure_of(standby.size) is None
    assert failure_of(lambda: Controller(H1, old, "taken")) == BUSY
    path = Controller(H1, new, "taken").await_active()
    path.write(0, NEW)
    shutil.copy(f"{DIR}/meta/clients", f"{DIR}/clients.old")

    # A worker that hangs may still have a write, so the command does not succeed.
    worker = int(re.search(r"^\S+ +(\d+) +taken ", xbd("worker list"), re.M)[1])
    os.kill(worker, signal.SIGSTOP)
    try:
        assert "has not confirmed" in run(XBD, "--config", f"{DIR}/h2.conf", "volume", "unpublish", "taken", "gone",
                                          "--force").stderr
    finally:
        os.kill(worker, signal.SIGCONT)
    xbd("volume unpublish taken gone", host="h2")
    assert failure_of(lambda: path.write(0, OLD)) is None
    assert failure_of(lambda: Controller(H1, new, "taken")) == INVALID_HOST and not discover(H1, new)
    assert local_io("taken", "read -P 110 0 4k").returncode == 0

    # A restore of older metadata does not bring the grant back.
    shutil.copy(f"{DIR}/clients.old", f"{DIR}/meta/clients")
    await_true("corrected", lambda: " taken " not in xbd("client list"))
    failure_of(lambda: Controller(H2, new, "taken"))

    # A host that is down could return with its cached copy. Later commands wait for it too.
    again = publish("taken", "gone", create=None)
    assert failure_of(lambda: Controller(H1, new, "taken")) == INVALID_HOST
    Controller(H1, again, "taken").close()
    supervisor = int(re.findall(r"^ready (\d+)", pathlib.Path(f"{DIR}/h2.out").read_text("ascii"), re.M)[-1])
    os.kill(supervisor, signal.SIGSTOP)
    try:
        xbd("volume unpublish taken gone", "host h2 has not confirmed")
        xbd("volume standby taken h1")
        assert "host h2 has not" in run(XBD, "--config", f"{DIR}/h1.conf", "client", "remove", "gone", "--force").stderr
    finally:
        os.kill(supervisor, signal.SIGCONT)
    assert "gone" not in xbd("client list")
    xbd("client remove gone", "does not exist")


def nbd():
    def io(command, volume="guest", user="kvm+guest", address=H1):
        return run("qemu-io", "--object", f"tls-creds-psk,id=t,endpoint=client,dir={DIR}/psk,username={user}", "-c",
                   command, "--image-opts", f"driver=nbd,host={address},port=10809,export={volume},tls-creds=t")

    for volume in ("guest", "guest2", "foreign"):
        xbd(f"volume create {volume} --size 8M --thin")
    xbd("volume publish foreign kvm2 --nbd")
    xbd("volume publish guest kvm --nbd")
    said = run("sh", "-c", xbd("volume publish guest2 kvm"), "sh", f"{DIR}/psk").stdout
    uris = re.findall("^nbds://.*", said, re.M)
    assert len(uris) == 4 and all(run("nbdinfo", "--size", uri).stdout == f"{8 << 20}\n" for uri in uris), said
    assert io("write -P 5 0 1M").returncode == io("read -P 5 0 1M", address=H2).returncode == 0
    assert io("read 0 4k", "guest2").returncode and run("nbdinfo", f"nbd://{H1}/guest").returncode
    with open(f"{DIR}/psk/keys.psk", "r+", encoding="ascii") as f:
        f.write(f.readline().replace("+guest:", "+foreign:"))
    assert io("read 0 4k", "foreign", "kvm+foreign").returncode
    xbd("volume probe guest")
    xbd("volume unpublish guest kvm")
    assert io("read 0 4k").returncode
    xbd("volume probe guest", "offers volume guest over TCP")
    script = xbd("volume publish guest kvm")
    assert io("read 0 4k").returncode, "the key of a revoked grant works again"
    run("sh", "-c", script, "sh", f"{DIR}/psk")
    assert io("read -P 5 0 1M").returncode == 0


def damaged_record():
    publish("unknown", "user")
    os.rename(f"{DIR}/meta/clients", f"{DIR}/clients")
    with open(f"{DIR}/meta/clients", "w", encoding="ascii") as record:
        record.write("damaged")
    for line in "volume delete unknown", "volume standby unknown --none":
        xbd(line, "meta/clients")
    os.rename(f"{DIR}/clients", f"{DIR}/meta/clients")
    xbd("volume delete unknown", "published to client user")


for scenario in sys.argv[5:]:
    globals()[scenario]()
    print(scenario, "passes", flush=True)
