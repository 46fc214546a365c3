#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Shards are dropped only if no record can name them, whatever etcd replies to the transaction.

Usage: uncertain_etcd.py XBD XBDD. Runs a real node and two mock etcd members on loopback.
"""
import base64
import http.server
import json
import random
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

XBD, XBDD = sys.argv[1:3]
FULL = (429, {"code": 8, "message": "etcdserver: mvcc: database space exceeded"})
LEARNER = (400, {"code": 9, "message": "etcdserver: rpc not supported for learner"})
UNKNOWN = (400, {"code": 9, "message": "etcdserver: an error of a future version"})
UNSURE = "may or may not have been changed"


class Keys:
    """The part of etcd's KV and lease services that xbd uses."""

    def __init__(self):
        self.pairs = {}
        self.revision = 1

    def select(self, request):
        first = base64.b64decode(request["key"])
        end = base64.b64decode(request.get("range_end", "")) or first + b"\0"
        return sorted(key for key in self.pairs if first <= key < end)

    def range(self, request):
        return {"kvs": [self.pairs[key] for key in self.select(request)]}

    def put(self, request):
        self.pairs[base64.b64decode(request["key"])] = {**request, "mod_revision": str(self.revision)}

    def delete_range(self, request):
        for key in self.select(request):
            del self.pairs[key]

    def txn(self, request):
        def holds(compare):
            field = "lease" if "lease" in compare else "mod_revision"
            return next((pair[field] for pair in self.range(compare)["kvs"]), "0") == compare[field]

        if "compare" not in request:
            return {"responses": [{"response_range": self.range(r["request_range"])} for r in request["success"]]}
        if not all(holds(c) for c in request["compare"]):
            return {"responses": [{"response_range": self.range(r["request_range"])} for r in request["failure"]]}
        self.revision += 1
        for step in request["success"]:
            for name, arguments in step.items():
                getattr(self, name.removeprefix("request_"))(arguments)
        return {"succeeded": True}

    def grant(self, request):
        self.revision += 1
        return {**request, "ID": str(self.revision)}

    def keepalive(self, request):
        return {"result": {**request, "TTL": "10"}}

    def revoke(self, request):
        self.pairs = {key: pair for key, pair in self.pairs.items() if pair.get("lease") != request["ID"]}
        return {}

    def alarm(self, _):
        return {}

    def serve(self, method, request):
        return 200, {**getattr(self, method)(request), "header": {"revision": str(self.revision)}}


class Member(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        request = json.JSONDecoder().raw_decode(body)[0]  # a watch has one for each range
        reply = self.server.serve(self.path.split("/")[-1], request)
        if not reply:
            self.close_connection = True
            return
        body = json.dumps(reply[1]).encode()
        self.send_response(reply[0])
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Outcomes(unittest.TestCase):
    def setUp(self):
        self.dir = self.enterContext(tempfile.TemporaryDirectory())
        self.keys = Keys()
        self.members = [self.start_member() for _ in range(2)]
        self.configure(self.members)
        self.xbd("key", "new")
        self.xbd("store", "format", f"{self.dir}/store", "--size", "64M", "--quick")
        self.xbd("node", "add", "n1", self.start_node())
        self.xbd("volume", "create", "v", "--size", "128M", "--shard-size", "128M", "--thin", "--replicas", "1")

    def start_member(self):
        member = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Member)
        member.serve = self.keys.serve
        threading.Thread(target=member.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(member.server_close)
        self.addCleanup(member.shutdown)
        return member

    def configure(self, members):
        urls = ",".join(f"http://127.0.0.1:{m.server_port}" for m in members)
        with open(f"{self.dir}/conf", "w", encoding="ascii") as conf:
            conf.write(f'run_dir = "{self.dir}/run"; key_file = "{self.dir}/key"; meta = "etcd:{urls}";\n'
                       f'etcd = {{ copy_dir = "{self.dir}/copies"; timeout_ms = 60000; }};\n')

    def start(self, program, *arguments):
        process = subprocess.Popen([program, "--config", f"{self.dir}/conf", *arguments, "--transport", "udp"],
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start_node(self):
        for _ in range(5):  # the port may be taken
            address = f"127.0.0.1:{random.randrange(20000, 30000)}"
            node = self.start(XBDD, "--name", "n1", "--store", f"{self.dir}/store", "--listen", address)
            if node.stdout.readline().startswith(b"ready "):
                return address
        return self.fail("the node does not start")

    def run_xbd(self, *arguments):
        return subprocess.run([XBD, "--config", f"{self.dir}/conf", *arguments], text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def xbd(self, *arguments):
        result = self.run_xbd(*arguments)
        self.assertEqual(result.returncode, 0, result.stdout)
        return result.stdout

    def grow(self, fault, members=1):
        """Adds a shard. fault(apply) replies to the first transaction on the volume's record."""
        faults = [fault]

        def serve(method, request):
            if method == "txn" and faults and base64.b64decode(request["compare"][0]["key"]) == b"/xbd/volume/v":
                return faults.pop()(lambda: self.keys.serve(method, request))
            return self.keys.serve(method, request)

        self.configure(self.members[:members])
        self.members[0].serve = serve
        result = self.run_xbd("volume", "resize", "v", "--size", "256M")
        self.assertFalse(faults, result.stdout)
        return result

    def expect(self, result, succeeds, text, shards):
        stored = sum(not s["retired"] for s in json.loads(self.xbd("status", "n1", "--json"))["shards"])
        named = len(json.loads(self.xbd("volume", "info", "v", "--json"))["shards"])
        self.assertEqual((stored, named), (shards, shards), result.stdout)
        self.assertEqual(result.returncode == 0, succeeds, result.stdout)
        self.assertIn(text, result.stdout)

    def rewrite_record(self):
        self.xbd("volume", "standby", "v", "other-host")

    def test_change_applied_by_a_full_etcd_succeeds_with_a_warning(self):
        self.expect(self.grow(lambda apply: apply() and FULL), True, "space exceeded", 2)

    def test_change_rejected_by_a_full_etcd_is_undone(self):
        self.expect(self.grow(lambda _: FULL), False, "space exceeded", 1)

    def test_change_applied_by_a_full_etcd_and_overwritten_keeps_its_shards(self):
        self.expect(self.grow(lambda apply: (apply(), self.rewrite_record()) and FULL), False, UNSURE, 2)

    def test_change_applied_after_the_read_back_keeps_its_shards(self):
        def apply_before_the_locks_end(apply):
            def release_lock(request):
                del self.keys.txn
                apply()
                return self.keys.txn(request)

            self.keys.txn = release_lock
            return UNKNOWN

        self.expect(self.grow(apply_before_the_locks_end), False, UNSURE, 2)

    def test_change_that_arrives_after_its_command_has_ended_is_refused(self):
        delayed = []
        result = self.grow(lambda apply: delayed.append(apply) or UNKNOWN)
        self.assertNotIn("succeeded", delayed[0]()[1])
        self.xbd("volume", "set", "v", "--max-iops", "100")
        self.expect(result, False, UNSURE, 1)

    def test_lost_reply_and_a_later_writer_are_no_conflict(self):
        self.expect(self.grow(lambda apply: apply() and self.rewrite_record()), False, UNSURE, 2)

    def test_lost_request_and_a_change_of_another_key_are_retried(self):
        self.expect(self.grow(lambda _: self.xbd("manager", "pause") and UNKNOWN), True, "256 MiB", 2)

    def test_retry_at_another_member_recognizes_the_first_attempt(self):
        self.expect(self.grow(lambda apply: apply() and (200, "garbled"), members=2), True, "", 2)

    def test_conflict_with_a_record_that_names_the_shards_keeps_them(self):
        self.expect(self.grow(lambda apply: (apply(), self.rewrite_record(), apply())[2]), False, "try again", 2)

    def test_conflict_with_another_change_is_undone_and_retried(self):
        self.expect(self.grow(lambda apply: self.rewrite_record() or apply()), True, "256 MiB", 2)

    def test_refusal_by_one_member_leads_to_the_next(self):
        for refusal in LEARNER, UNKNOWN, (403, {"code": 7, "message": "etcdserver: permission denied"}):
            self.members[0].serve = lambda *_, reply=refusal: reply
            self.xbd("volume", "list")
            self.rewrite_record()

    def test_members_that_hang_cost_no_timeout(self):
        hung = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(2)]
        ports = [s.getsockname()[1] for s in hung] + [self.members[0].server_port]
        with open(f"{self.dir}/conf", "w", encoding="ascii") as conf:  # a member may take 6 minutes
            conf.write('etcd.timeout_ms = 3600000; meta = "etcd:%s";' % ",".join(f"http://127.0.0.1:{p}" for p in ports))
        self.assertIn("128MiB", self.xbd("volume", "list", "--run-dir", f"{self.dir}/run", "--key-file", f"{self.dir}/key"))

    def test_refused_watch_moves_to_the_next_member(self):
        watched = threading.Event()
        self.members[0].serve = lambda m, r: LEARNER if m == "watch" else self.keys.serve(m, r)
        self.members[1].serve = lambda m, r: watched.set() if m == "watch" else self.keys.serve(m, r)
        self.start(XBD, "export", "v")
        self.assertTrue(watched.wait(30))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
