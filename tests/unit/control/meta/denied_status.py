#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause
"""Some versions of etcd give their status only to root. xbd status checks what it can, and names the rest.

Usage: denied_status.py XBD XBDD. Runs mock etcd members on loopback.
"""
import http.server
import json
import subprocess
import sys
import tempfile
import threading
import unittest

sys.dont_write_bytecode = True
from uncertain_etcd import LEARNER, XBD, Keys, Member  # noqa: E402

DENIED = (403, {"code": 7, "message": "etcdserver: permission denied"})
NO_LEADER = (503, {"code": 14, "message": "etcdserver: no leader"})


class Denier(Member):
    def do_POST(self):
        if self.server.state == "cut off" and self.headers["Grpc-Metadata-Hasleader"]:
            self.path = "/needs_leader"
        super().do_POST()


class Denials(unittest.TestCase):
    def start_member(self, number, state):
        def serve(method, request):
            if method == "status" or (method == "list" and state == "secretive"):
                return DENIED
            if state == "learner" or method == "needs_leader":
                return LEARNER if state == "learner" else NO_LEADER
            if method == "list":
                return 200, {"header": {"cluster_id": "9", "member_id": str(number)}, "members": self.members}
            return Keys().serve(method, request)

        member = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Denier)
        member.serve, member.state = (lambda *_: None) if state == "dead" else serve, state
        member.handle_error = lambda *_: None
        threading.Thread(target=member.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(member.server_close)
        self.addCleanup(member.shutdown)
        return {"ID": str(number), "name": f"m{number}", "isLearner": state == "learner",
                "clientURLs": [f"http://127.0.0.1:{member.server_port}"]}

    def survey(self, *states):
        """The findings about etcd."""
        self.members = [self.start_member(i + 1, state) for i, state in enumerate(states)]
        folder = self.enterContext(tempfile.TemporaryDirectory())
        meta = "etcd:" + ",".join(m["clientURLs"][0] for m in self.members)
        with open(f"{folder}/conf", "w", encoding="ascii") as conf:
            conf.write(f'run_dir = "{folder}"; meta = "{meta}"; etcd = {{ copy_dir = "{folder}/copies"; }};\n')
        status = json.loads(subprocess.run([XBD, "--config", f"{folder}/conf", "status", "--json"], check=False,
                                           stdout=subprocess.PIPE).stdout)
        return {f["code"]: json.dumps(f) for f in status["warnings"] + status["notes"] if f["code"].startswith("ETCD")}

    def test_working_members_give_only_a_note(self):
        self.assertEqual(list(self.survey("up", "up", "up")), ["ETCD_NOT_CHECKED"])

    def test_a_dead_member_is_found(self):
        found = self.survey("up", "up", "dead")
        self.assertIn("member m3", found["ETCD_MEMBER_DOWN"])
        self.assertIn("ETCD_NO_SPARE", found)

    def test_a_member_without_a_leader_is_found(self):
        self.assertIn("cut off from the leader", self.survey("up", "up", "cut off")["ETCD_MEMBER_DOWN"])

    def test_a_learner_is_not_taken_for_stuck(self):
        self.assertEqual(sorted(self.survey("up", "learner")), ["ETCD_LEARNER", "ETCD_NOT_CHECKED"])

    def test_a_denied_list_is_reported(self):
        self.assertIn("permission denied", self.survey("secretive")["ETCD_NOT_CHECKED"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
