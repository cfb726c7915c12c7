"""A Kafka client driven by schema/kafka, with requests and responses of any API as dicts."""
# SPDX-License-Identifier: Apache-2.0
import base64
import functools
import hashlib
import hmac
import os
import pathlib
import struct
import sys

from lib import leatd
from lib import raw

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tools"))

import schema_model

LAYOUTS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "uint32": "I",
           "int64": "q", "float64": "d"}
EMPTY = {"string": "", "bytes": b"", "records": b"", "uuid": bytes(16), "bool": False}


def schemas():
    """Returns the schema of each API in schema/kafka, by API name."""
    files = [schema_model.File(str(path)) for path in sorted((ROOT / "schema/kafka").glob("*.msg"))]
    return {file.api.name: file for file in files if file.api}


def default(field, version):
    if field.null and field.null.holds(version) and field.default is None:
        return None
    if field.array:
        return []
    if field.struct:
        return {}
    if field.default is None:
        return EMPTY.get(field.kind, 0)
    if field.kind == "bool":
        return field.default == "true"
    return field.default if field.kind == "string" else int(field.default)


@functools.cache
def fields_of(structure, version):
    return [field for field in structure.fields if field.versions.holds(version)]


class Codec:
    """Reads and writes one version of a message."""

    def __init__(self, message, version):
        self.message, self.version = message, version
        self.is_flexible = message.is_flexible(version)

    def fields(self, of):
        return fields_of(of, self.version)

    def size(self, size, layout):
        if self.is_flexible:
            return raw.varint(0 if size is None else size + 1)
        return struct.pack(">" + layout, -1 if size is None else size)

    def write_one(self, field, value):
        if field.struct:
            return self.write(field.struct, value)
        if field.kind == "uuid":
            return value
        if field.kind in LAYOUTS:
            return struct.pack(">" + LAYOUTS[field.kind], value)
        data = value.encode() if isinstance(value, str) else value
        layout = "h" if field.kind == "string" else "i"
        return self.size(None if data is None else len(data), layout) + (data or b"")

    def write_field(self, field, value):
        if field.array:
            return (self.size(None if value is None else len(value), "i")
                    + b"".join(self.write_one(field, each) for each in value or ()))
        if field.nullable_struct():
            return b"\xff" if value is None else b"\1" + self.write_one(field, value)
        return self.write_one(field, value)

    def write(self, of, values):
        unknown = set(values) - {field.name for field in self.fields(of)}
        if unknown:
            raise ValueError(f"{of.c_name} {self.version} has no {', '.join(unknown)}")
        out, tags = b"", []
        for field in self.fields(of):
            value = values[field.name] if field.name in values else default(field, self.version)
            if field.tag == schema_model.UNTAGGED:
                out += self.write_field(field, value)
            elif field.name in values:
                data = self.write_field(field, value)
                tags.append((field.tag, raw.varint(field.tag) + raw.varint(len(data)) + data))
        if self.is_flexible:
            out += raw.varint(len(tags)) + b"".join(data for _, data in sorted(tags))
        return out

    def read_one(self, reader, field):
        if field.struct:
            return self.read(field.struct, reader)
        if field.kind == "uuid":
            return reader.bytes_of(16)
        if field.kind in LAYOUTS:
            return reader.take(LAYOUTS[field.kind])
        size = reader.varint() - 1 if self.is_flexible else reader.take(
            "h" if field.kind == "string" else "i")
        data = None if size < 0 else reader.bytes_of(size)
        return data.decode() if data is not None and field.kind == "string" else data

    def read_field(self, reader, field):
        if field.array:
            count = reader.varint() - 1 if self.is_flexible else reader.take("i")
            return None if count < 0 else [self.read_one(reader, field) for _ in range(count)]
        if field.nullable_struct() and reader.take("b") < 0:
            return None
        return self.read_one(reader, field)

    def read(self, of, reader):
        out = {}
        for field in self.fields(of):
            out[field.name] = (self.read_field(reader, field)
                               if field.tag == schema_model.UNTAGGED
                               else default(field, self.version))
        for _ in range(reader.varint() if self.is_flexible else 0):
            tag, size = reader.varint(), reader.varint()
            end = reader.at + size
            for field in self.fields(of):
                if field.tag == tag:
                    out[field.name] = self.read_field(reader, field)
            reader.at = end
        return out


class Client(raw.Client):
    """Calls any API by name; omitted fields get their default values."""

    schemas = schemas()
    repeat_login = None  # logs another client in as this one did, for a connection to another node

    def ask(self, name, version=None, **fields):
        """Returns the response as a dict. The default version is the newest in the schema."""
        file = self.schemas[name]
        version = file.api.versions.high if version is None else version
        request, response = file.messages
        codec = Codec(request, version)
        if leatd.IS_FOUNDED and "timeout_ms" in (each.name for each in codec.fields(request.root)):
            fields.setdefault("timeout_ms", 60000)  # a controller does not accept the default of 0
        head = b"\0" if codec.is_flexible else b""
        reader = self.call(file.api.key, version, head + codec.write(request.root, fields))
        if version >= file.api.response_flexible:
            reader.take("b")
        answer = Codec(response, version).read(response.root, reader)
        if reader.at != len(reader.data):
            raise raw.Closed(f"{name} {version}: {len(reader.data) - reader.at} bytes too many")
        return answer

    # --- logins: each returns the last response ---------------------------------------------------

    def begin(self, mechanism):
        answer = self.ask("SaslHandshake", 1, mechanism=mechanism)
        if answer["error_code"]:
            raise raw.Closed(f"{mechanism} is refused: {answer}")

    def login(self, user, password):
        """Authenticates with SASL PLAIN."""
        self.repeat_login = lambda other: other.login(user, password)
        self.begin("PLAIN")
        return self.ask("SaslAuthenticate", 2, auth_bytes=f"\0{user}\0{password}".encode())

    def login_scram(self, user, password, extensions=""):
        """Authenticates with SCRAM-SHA-256 (RFC 5802)."""
        def sign(key, text):
            return hmac.digest(key, text, "sha256")

        self.repeat_login = lambda other: other.login_scram(user, password, extensions)
        self.begin("SCRAM-SHA-256")
        nonce = base64.b64encode(os.urandom(18)).decode()
        first = f"n={user},r={nonce}{extensions}"
        answer = self.ask("SaslAuthenticate", 2, auth_bytes=f"n,,{first}".encode())
        if answer["error_code"]:
            return answer
        offer = answer["auth_bytes"].decode()
        parts = dict(part.split("=", 1) for part in offer.split(","))
        salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(parts["s"]),
                                     int(parts["i"]))
        last = f"c=biws,r={parts['r']}"
        key = sign(salted, b"Client Key")
        signature = sign(hashlib.sha256(key).digest(), f"{first},{offer},{last}".encode())
        proof = bytes(a ^ b for a, b in zip(key, signature))
        last += ",p=" + base64.b64encode(proof).decode()
        return self.ask("SaslAuthenticate", 2, auth_bytes=last.encode())
