"""A test case that registers schemas, and encodes records for them."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import struct
import urllib.request

from lib.sql_cases import continuous
from lib.sql_cases import typed


def varint(number, is_signed=True):
    number = number << 1 ^ number >> 63 if is_signed else number
    rest = number >> 7
    return bytes([number & 127 | 128]) + varint(rest, False) if rest else bytes([number])


def record(**fields):
    return json.dumps({"type": "record", "name": "R", "fields": [
        {"name": name, "type": kind} for name, kind in fields.items()]})


class EncodedCase(typed.TypedCase):
    def registry(self, path, method=None, **body):
        login = base64.b64encode(f"{self.user}:secret".encode()).decode()
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.http_port}{path}", json.dumps(body).encode() if body else None,
            {"Content-Type": "application/json",
             **({"Authorization": f"Basic {login}"} if self.user else {})}, method=method)
        with urllib.request.urlopen(request, timeout=continuous.TIMEOUT_S) as answer:
            return json.load(answer)

    def register(self, subject, schema, kind="AVRO", **more):
        """Returns the bytes with which a record of the schema begins."""
        answer = self.registry(f"/subjects/{subject}/versions", schema=schema, schemaType=kind,
                               **more)
        return struct.pack(">bi", 0, answer["id"])
