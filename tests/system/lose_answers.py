# SPDX-License-Identifier: BSD-2-Clause
"""A member of etcd that does transactions and dies before it answers: lose_answers.py PORT ETCD-PORT, both local."""
import http.client
import http.server
import sys


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = self.rfile.read(int(self.headers["Content-Length"]))
        etcd = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]))
        etcd.request("POST", self.path, request, dict(self.headers))
        answer = etcd.getresponse()
        body = answer.read()
        if not self.path.endswith("/txn"):
            self.send_response(answer.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
