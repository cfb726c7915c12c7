"""An OCSP responder on loopback."""
# SPDX-License-Identifier: Apache-2.0
import base64
import datetime
import http.server
import pathlib
import threading
import urllib.parse

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives import serialization
from cryptography.x509 import ocsp

from lib import leatd

GOOD, REVOKED, UNKNOWN = (ocsp.OCSPCertStatus.GOOD, ocsp.OCSPCertStatus.REVOKED,
                          ocsp.OCSPCertStatus.UNKNOWN)
TRY_LATER = ocsp.OCSPResponseBuilder.build_unsuccessful(
    ocsp.OCSPResponseStatus.TRY_LATER).public_bytes(serialization.Encoding.DER)


class Responder(http.server.ThreadingHTTPServer):
    """Signs as each certificate's issuer. Tests may change `statuses` and `life` at run time."""

    daemon_threads = True
    request_queue_size = 128
    method = "GET"  # the only one that it accepts
    life = datetime.timedelta(hours=1)

    def __init__(self, folder, port=0):
        super().__init__(("127.0.0.1", port or leatd.free_port()), Answer)
        self.folder = pathlib.Path(folder)
        self.known = {}  # by serial number: certificate, issuer, the issuer's key
        self.statuses = {}  # by certificate name; the default is good
        self.asked = 0
        self.extension = f"authorityInfoAccess=OCSP;URI:http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def add(self, name, issuer="ca"):
        own, other = (x509.load_pem_x509_certificate((self.folder / f"{each}.crt").read_bytes())
                      for each in (name, issuer))
        key = serialization.load_pem_private_key((self.folder / f"{issuer}.key").read_bytes(), None)
        self.known[own.serial_number] = name, own, other, key

    def close(self):
        self.shutdown()
        self.server_close()

    def answer(self, request):
        self.asked += 1
        name, own, issuer, key = self.known[ocsp.load_der_ocsp_request(request).serial_number]
        now = datetime.datetime.now(datetime.UTC).replace(tzinfo=None)
        status = self.statuses.get(name, GOOD)
        if isinstance(status, bytes):  # the whole response
            return status
        return ocsp.OCSPResponseBuilder().add_response(
            cert=own, issuer=issuer, algorithm=hashes.SHA1(), cert_status=status,
            # OpenSSL reads a coarse clock, which may still show the previous second.
            this_update=now - datetime.timedelta(seconds=1), next_update=now + self.life,
            revocation_time=now if status == REVOKED else None, revocation_reason=None
        ).responder_id(ocsp.OCSPResponderEncoding.HASH, issuer).sign(
            key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)


class Answer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):  # pylint: disable=invalid-name
        self.respond(base64.b64decode(urllib.parse.unquote(self.path.lstrip("/"))))

    def do_POST(self):  # pylint: disable=invalid-name
        self.respond(self.rfile.read(int(self.headers["Content-Length"])))

    def respond(self, request):
        if self.command != self.server.method:
            self.send_error(405)
            return
        answer = self.server.answer(request)
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):  # pylint: disable=arguments-differ
        pass
