"""An HTTP or HTTPS server for tests, whose pages can be changed at run time."""
# SPDX-License-Identifier: Apache-2.0
import http.server
import ssl
import threading


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):  # pylint: disable=invalid-name
        site = self.server.site
        with site.changed:
            site.asked.append(self.path)
            site.changed.notify_all()
            answer = site.pages.get(self.path, 404)
        if callable(answer):
            answer = answer()
        status, headers = 200, {}
        if isinstance(answer, int):
            status, answer = answer, b""
        elif isinstance(answer, str):  # a redirect URL
            status, headers, answer = 302, {"Location": answer}, b""
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass


class _Server(http.server.ThreadingHTTPServer):
    daemon_threads = True
    site = None

    def handle_error(self, *_):
        """Ignores errors: clients that reject the certificate simply disconnect."""


class Site:
    """`pages` maps a path to its response: bytes, a status, a redirect URL or a function."""

    def __init__(self, certificate=None):
        """certificate: path of a file with the key and the certificate."""
        self.pages = {}
        self.asked = []
        self.changed = threading.Condition()
        self.server = _Server(("127.0.0.1", 0), _Handler)
        self.server.site = self
        self.scheme = "https" if certificate else "http"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            # Defer the handshake to the handler thread, so that it does not block other clients.
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True,
                                                     do_handshake_on_connect=False)
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True)
        self.thread.start()

    def url(self, path, host="localhost"):
        return f"{self.scheme}://{host}:{self.server.server_address[1]}{path}"

    def wait_for(self, path, count, timeout_s):
        """Returns whether the path is requested at least `count` times before the timeout."""
        with self.changed:
            return self.changed.wait_for(lambda: self.asked.count(path) >= count, timeout_s)

    def close(self):
        self.server.shutdown()
        self.server.server_close()
        self.thread.join()
