# SPDX-License-Identifier: BSD-2-Clause
"""Record a lab's packets and send them again: PORT BRIDGE EXPORT-ADDRESS

Runs where all frames pass, in the switch's namespace. Records at PORT, to which the exporting host is
joined, and REPAIRs anywhere; after SIGUSR1 it also sends, by BRIDGE, what it has recorded so far: in any order, to the host it
was for or another, from the address it came from or another. SIGTERM ends it; then it prints how many
packets of each type were sent. Of each type it keeps a fair choice of all there were.
"""
import ctypes
import json
import random
import re
import signal
import socket
import struct
import sys
import time
from pathlib import Path

HEADER, SEAL, KEEP, PAUSE = 64, 36, 200, 0.0005
WIRE_H = (Path(__file__).resolve().parents[2] / "proto/wire.h").read_text()
TYPES = re.findall(r"X\((\w+), (\d+), ([01]), \w+, \"", WIRE_H)  # XBD_TYPES: name, number, sent to a store
TO_STORE = {int(number) for _, number, to_store in TYPES if to_store == "1"}
REPAIR = next(int(number) for name, number, _ in TYPES if name == "REPAIR")
PORT = 7117
SO_ATTACH_FILTER = 26
SO_RCVBUFFORCE = 33  # a type that is sent only once must not be dropped on a busy machine


class Tape:
    def __init__(self):
        self.kept, self.seen, self.sent = {}, {}, {}
        self.macs = {}      # by IPv4 address
        self.export = None  # address and UDP port that the exporting host uses now

    def record(self, frame, export):
        if len(frame) < 42 + HEADER or frame[12:14] != b"\x08\x00" or frame[23] != 17:
            return
        source, target = frame[26:30], frame[30:34]
        ports = struct.unpack(">HH", frame[34:38])
        if PORT not in ports:
            return
        self.macs[source] = frame[6:12]
        if source == export and ports[1] == PORT:
            self.export = ports[0]
        at = 42
        while len(frame) - at >= HEADER and frame[at] == 0xBD:  # a send of several packets is one frame here
            body = struct.unpack_from("<H", frame, at + 22)[0]
            end = at + HEADER + body + (SEAL if body and frame[at + 28] & 4 else 0)
            if end > len(frame):
                return
            self.keep(frame[at + 2], (source, target, frame[at:end]))
            at = end

    def keep(self, kind, packet):
        kept = self.kept.setdefault(kind, [])
        self.seen[kind] = self.seen.get(kind, 0) + 1
        if len(kept) < KEEP:
            kept.append(packet)
        elif random.randrange(self.seen[kind]) < KEEP:
            kept[random.randrange(KEEP)] = packet

    def frame(self, export):
        """Any packet, with headers of our own making."""
        kind = random.choice(list(self.kept))
        source, target, packet = random.choice(self.kept[kind])
        nodes = [a for a in self.macs if a != export]
        to_store = kind in TO_STORE
        if random.random() < 0.3 and to_store:
            target = random.choice(nodes)
        elif random.random() < 0.3 and not to_store:
            source = random.choice(nodes)
        if target not in self.macs or source not in self.macs or not self.export:
            return None
        ports = (self.export, PORT) if to_store else (PORT, self.export)
        head = struct.pack(">BBHHHBBH4s4s", 0x45, 0, 28 + len(packet), 0, 0, 64, 17, 0, source, target)
        total = sum(struct.unpack(">10H", head))
        total = (total & 0xFFFF) + (total >> 16)
        check = ~((total & 0xFFFF) + (total >> 16)) & 0xFFFF
        head = head[:10] + struct.pack(">H", check) + head[12:]
        self.sent[kind] = self.sent.get(kind, 0) + 1
        return (self.macs[target] + self.macs[source] + b"\x08\x00" + head +
                struct.pack(">HHHH", *ports, 8 + len(packet), 0) + packet)


def listen_for_repairs():
    """They go from node to node, so they are taken from all ports."""
    # load the type's byte; accept the frame if it is REPAIR
    code = [(0x30, 0, 0, 42 + 2), (0x15, 0, 1, REPAIR), (0x06, 0, 0, 70000), (0x06, 0, 0, 0)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in code))
    repairs = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.htons(3))
    repairs.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(code), ctypes.addressof(program)))
    return repairs


def main():
    port, bridge, export = sys.argv[1], sys.argv[2], socket.inet_aton(sys.argv[3])
    state = {"sending": False, "ended": False}
    signal.signal(signal.SIGUSR1, lambda *_: state.update(sending=True))
    signal.signal(signal.SIGTERM, lambda *_: state.update(ended=True))
    hear = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
    hear.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 128 << 20)
    hear.bind((port, 3))
    hear.settimeout(PAUSE)
    say = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    say.bind((bridge, 0))
    tape, due, repairs = Tape(), 0.0, listen_for_repairs()
    print("recording", flush=True)
    while not state["ended"]:
        for source in (hear, repairs):
            try:
                tape.record(source.recv(70000), export)
            except (TimeoutError, BlockingIOError):
                pass
        if state["sending"] and time.monotonic() >= due:
            due = time.monotonic() + PAUSE
            frame = tape.frame(export)
            if frame:
                say.send(frame)
    print(json.dumps({"sent": {str(k): n for k, n in sorted(tape.sent.items())}}))


main()
