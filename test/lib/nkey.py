"""NATS NKeys: derives keys from seeds and signs server nonces."""
# SPDX-License-Identifier: Apache-2.0
import base64
import binascii
import ctypes
import ctypes.util
import json
import os
import time

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519

PREFIXES = {"A": 0, "O": 0x70, "U": 0xA0, "N": 0x68, "X": 0xB8}


def _text(raw):
    """Encodes raw bytes and their checksum as base32."""
    checked = raw + binascii.crc_hqx(raw, 0).to_bytes(2, "little")
    return base64.b32encode(checked).decode().rstrip("=")


def url64(raw):
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


class Key:
    """An NKey with the prefix letter `kind`; the same number always gives the same key."""

    def __init__(self, kind, number, secret=None):
        secret = secret or bytes([number]) * 32
        prefix = PREFIXES[kind]
        self.private = ed25519.Ed25519PrivateKey.from_private_bytes(secret)
        public = self.private.public_key().public_bytes(serialization.Encoding.Raw,
                                                        serialization.PublicFormat.Raw)
        self.public = _text(bytes([prefix]) + public)
        self.seed = _text(bytes([0x90 | prefix >> 5, prefix << 3 & 0xF8]) + secret)

    def sign(self, text):
        return url64(self.private.sign(text.encode()))

    @classmethod
    def of_seed(cls, seed):
        """Returns the user key for a seed."""
        return cls("U", 0, base64.b32decode(seed + "=" * (-len(seed) % 8))[2:34])

    def token(self, subject, kind, claims, **options):
        """Returns a JWT for the key `subject`, signed by this key."""
        parts = [{"typ": "JWT", "alg": "ed25519-nkey"},
                 {"jti": "X", "iat": int(time.time()), "iss": self.public, "sub": subject.public,
                  "name": kind, "nats": {"type": kind, "version": 2, **claims}, **options}]
        text = ".".join(url64(json.dumps(part).encode()) for part in parts)
        return f"{text}.{self.sign(text)}"


class Curve:
    """A curve key (xkey), which encrypts messages that only the recipient's key can decrypt."""

    def __init__(self, number):
        self.sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
        self.secret = bytes([number]) * 32
        raw = ctypes.create_string_buffer(32)
        self.sodium.crypto_scalarmult_base(raw, self.secret)
        self.public = _text(bytes([PREFIXES["X"]]) + raw.raw)

    def _box(self, call, text, size, nonce, other):
        out = ctypes.create_string_buffer(size)
        key = base64.b32decode(other)[1:33]
        if call(out, text, ctypes.c_ulonglong(len(text)), nonce, key, self.secret) != 0:
            raise AssertionError("sealed by somebody else")
        return out.raw

    def seal(self, text, other):
        nonce = os.urandom(24)
        return b"xkv1" + nonce + self._box(self.sodium.crypto_box_easy, text, len(text) + 16, nonce,
                                           other)

    def open(self, sealed, other):
        return self._box(self.sodium.crypto_box_open_easy, sealed[28:], len(sealed) - 44,
                         sealed[4:28], other)
