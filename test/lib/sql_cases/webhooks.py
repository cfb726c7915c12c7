"""An HTTP endpoint on loopback that receives the requests of a sink."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.server
import json
import threading

from lib import leatd

KEYS = (bytes(range(32)), bytes(range(24)))
HANG, CLOSE = None, 0
OPTIONS = "connector = 'http', start = 'earliest'"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status = self.server.decide(body)
        self.server.requests.append((self.headers, body, status, self.path))
        if status is HANG:
            self.rfile.read()
            return
        if status == CLOSE:
            self.close_connection = True
            return
        self.send_response(status)
        text = b"no\nsuch " * 500 if status >= 400 else b""
        for name, value in (self.server.fields | {"Content-Length": len(text)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


class Receiver(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", leatd.free_port()), Handler)
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self):
        self.requests, self.fields, self.decide = [], {}, lambda _: 200

    def handle_error(self, *_):
        """A killed server resets its connections."""

    def bodies(self):
        """Returns the body of each accepted id, in the order of their first arrival."""
        found = {}
        for headers, body, status, _ in list(self.requests):
            if status == 200:
                assert found.setdefault(headers["webhook-id"], body) == body
        return list(found.values())

    def numbers(self):
        return [n for body in self.bodies() for n in numbers_of(body)]


def numbers_of(body):
    rows = json.loads(body)
    return [row["n"] for row in (rows if isinstance(rows, list) else [rows])]


def endpoint_files(folder):
    keys = f"whsec_{base64.b64encode(KEYS[0]).decode()}\r\n{base64.b64encode(KEYS[1]).decode()}"
    (folder / "hook.key").write_text(keys, encoding="ascii")
    (folder / "token").write_text("Bearer t0ken\n", encoding="ascii")
    return f'secret_file: "{folder}/hook.key", authorization_file: "{folder}/token"'
