"""An S3 store on loopback that checks signatures, and can stall, cut and fail requests."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import hmac
import http.server
import re
import ssl
import sys
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

ACCESS_KEY, SECRET_KEY, NAME = "leat", "leat-secret", "bucket"
# With "lose" the request takes effect, but gets no response. "cut" sends half of the body.
FAULTS = (500, 503, 403, "close", "lose", "cut", "stall")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def is_signed(self, path, query):
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\S+), ?SignedHeaders=(\S+), ?"
                             r"Signature=(\w+)", self.headers.get("Authorization", ""))
        if not found or found[1] != ACCESS_KEY:
            return False
        canonical = "\n".join((
            self.command, urllib.parse.quote(path),
            urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote),
            *(f"{name}:{self.headers[name]}" for name in found[3].split(";")), "", found[3],
            self.headers["x-amz-content-sha256"]))
        text = "\n".join(("AWS4-HMAC-SHA256", self.headers["x-amz-date"], found[2],
                          hashlib.sha256(canonical.encode()).hexdigest()))
        key = b"AWS4" + SECRET_KEY.encode()
        for part in (*found[2].split("/"), text):
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == found[4]

    def serve(self):
        bucket = self.server
        url = urllib.parse.urlsplit(self.path)
        path = urllib.parse.unquote(url.path)
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        name, _, key = path[1:].partition("/")
        size = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        method = self.command if key else "LIST"
        with bucket.lock:
            bucket.requests.append((method, key or query.get("prefix", "")))
            fault = bucket.fault(*bucket.requests[-1]) if len(body) == size else "close"
        bucket.closing.wait(None if fault == "stall" else bucket.delay_s)
        self.close_connection |= isinstance(fault, str)
        if fault in ("close", "stall"):
            return
        if isinstance(fault, int):
            status, headers, data = error(fault, "Injected")
        elif not self.is_signed(path, query):
            status, headers, data = error(403, "SignatureDoesNotMatch")
        elif name != NAME:
            status, headers, data = error(404, "NoSuchBucket")
        else:
            with bucket.lock:
                status, headers, data = getattr(bucket, method.lower())(
                    key or query, self.headers, body)
        if fault == "lose" or (fault == "cut" and not data):
            return
        self.send_response(status)
        for header in (headers | {"Content-Length": len(data)}).items():
            self.send_header(*header)
        self.end_headers()
        if method != "HEAD":
            self.wfile.write(data[:len(data) // 2] if fault == "cut" else data)

    do_GET = do_HEAD = do_PUT = do_DELETE = serve


def id_text(topic_id):
    """Returns a topic's id as it appears in keys."""
    return base64.urlsafe_b64encode(topic_id).decode()[:22]


def error(status, code):
    return status, {}, f"<Error><Code>{code}</Code></Error>".encode()


class Bucket(http.server.ThreadingHTTPServer):
    """A context manager. A test may replace `fault`, which gets the method (or LIST) and the key of
    each request and returns None or one of FAULTS. It holds `lock` to change `objects`."""

    request_queue_size = 128

    def __init__(self, certificate=None):
        """With a PEM file of a key and its certificate, the store uses TLS."""
        super().__init__(("127.0.0.1", 0), Handler)
        self.endpoint = f"http{'s' if certificate else ''}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, True, do_handshake_on_connect=False)
        self.objects, self.modified, self.requests = {}, {}, []
        self.fault = lambda method, key: None
        self.is_listed = lambda key: True
        self.delay_s, self.page_size, self.has_conditions = 0, 1000, True
        self.lock, self.closing = threading.RLock(), threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.closing.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exception(), (ConnectionError, ssl.SSLError)):
            super().handle_error(request, client_address)

    def config(self, prefix="p", more="", trash=0):
        """Returns the block for leat.conf. With None for the trash, 0.4 accepts it."""
        more += "" if trash is None else f"\ntrash: {trash}"
        return (f'bucket {{ url: "s3://{NAME}/{prefix}", endpoint: "{self.endpoint}", '
                f'path_style: true, access_key_id: "{ACCESS_KEY}", '
                f'secret_access_key: "{SECRET_KEY}"\n{more} }}\n')

    def remains(self):
        """Returns the keys, except for the ledgers, which outlive all topics."""
        return [key for key in list(self.objects) if "/ledgers/" not in key]

    def put(self, key, headers, body):
        if headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            return error(400, "BadDigest")
        if headers["If-None-Match"] and self.has_conditions and key in self.objects:
            return error(412, "PreconditionFailed")
        self.objects[key], self.modified[key] = body, time.time()
        return 200, {}, b""

    def get(self, key, headers, _):
        if key not in self.objects:
            return error(404, "NoSuchKey")
        data = memoryview(self.objects[key])
        found = re.fullmatch(r"bytes=(\d+)-(\d*)", headers.get("Range", ""))
        if not found:
            return 200, {}, data
        first, last = int(found[1]), min(int(found[2] or len(data)), len(data) - 1)
        if first > last:
            return error(416, "InvalidRange")
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(data)}"}, data[first:last + 1]

    head = get

    def delete(self, key, *_):
        self.objects.pop(key, None)
        return 204, {}, b""

    def list(self, query, *_):
        prefix = query.get("prefix", "")
        after = query.get("continuation-token", query.get("start-after", ""))
        names = {key[:key.find("/", len(prefix)) + 1] or key if query.get("delimiter") else key
                 for key in self.objects if key.startswith(prefix) and self.is_listed(key)}
        names = sorted(name for name in names if name > after)
        page = names[:self.page_size]
        parts = [f"<IsTruncated>{str(page != names).lower()}</IsTruncated>"]
        if page != names:
            parts.append(f"<NextContinuationToken>{escape(page[-1])}</NextContinuationToken>")
        for name in page:
            when = time.strftime("%FT%T.000Z", time.gmtime(self.modified.get(name, 0)))
            parts.append(
                f"<Contents><Key>{escape(name)}</Key><LastModified>{when}</LastModified>"
                f"<Size>{len(self.objects[name])}</Size></Contents>" if name in self.objects else
                f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>")
        return 200, {}, f"<ListBucketResult>{''.join(parts)}</ListBucketResult>".encode()
