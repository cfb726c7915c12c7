#!/usr/bin/env python3
"""Runs nats.js in Chromium against a leatd with WebSocket compression and origin checks."""
# SPDX-License-Identifier: Apache-2.0
import functools
import http.server
import json
import pathlib
import queue
import shutil
import subprocess
import tempfile
import threading
import unittest

from lib import case
from lib import websocket

FOLDER = pathlib.Path(__file__).resolve().parent / "js"


PACKAGES = ("@nats-io", "js-sha256", "tweetnacl")


def modules():
    """Returns the package files that the page needs, by path."""
    root = FOLDER / "node_modules"
    found = [path for name in PACKAGES for path in (root / name).rglob("*.js*")
             if path.suffix in (".js", ".json")]
    return {f"/{path.relative_to(FOLDER)}": path.read_text(encoding="utf-8") for path in found}


class Pages(http.server.SimpleHTTPRequestHandler):
    """Serves the files of this directory and receives the test result by POST."""

    protocol_version = "HTTP/1.1"
    results = queue.Queue()

    def do_GET(self):  # pylint: disable=invalid-name
        if self.path != "/modules":
            super().do_GET()
            return
        body = json.dumps(modules()).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):  # pylint: disable=invalid-name
        self.results.put(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass


class Browser(unittest.TestCase):
    def setUp(self):
        self.pages = http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(Pages, directory=str(FOLDER)))
        self.addCleanup(self.pages.server_close)
        threading.Thread(target=self.pages.serve_forever, daemon=True).start()
        self.addCleanup(self.pages.shutdown)
        self.origin = f"http://127.0.0.1:{self.pages.server_port}"

    def visit(self, query):
        """Opens the page and returns the result that it reports."""
        program = shutil.which("chromium")
        self.assertTrue(program, "there is no chromium")
        profile = tempfile.mkdtemp(prefix="leat-test-")
        self.addCleanup(shutil.rmtree, profile, ignore_errors=True)
        with open(pathlib.Path(profile) / "log", "wb") as log:
            process = subprocess.Popen(
                [program, "--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run",
                 "--disable-dev-shm-usage", "--disable-background-networking",
                 f"--user-data-dir={profile}", f"{self.origin}/page.html?{query}"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            return Pages.results.get(timeout=60 * case.SLOWER)
        finally:
            process.terminate()
            process.wait()

    def test_browser(self):
        server = websocket.Server(
            "jetstream {}", f"no_tls: true\ncompression: true\nallowed_origins: ['{self.origin}']")
        self.addCleanup(server.close)
        self.assertEqual(self.visit(f"servers=ws://127.0.0.1:{server.port}"), "fine")


if __name__ == "__main__":
    unittest.main()
