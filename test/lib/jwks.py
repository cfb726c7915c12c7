"""Keys that sign OAuth tokens, and the key set (JWKS) that publishes them."""
# SPDX-License-Identifier: Apache-2.0
import json
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

from lib import nkey


class Key:
    """A key that signs tokens."""

    def __init__(self, name):
        self.name = name
        self.key = ec.generate_private_key(ec.SECP256R1())

    def public(self):
        numbers = self.key.public_key().public_numbers()
        return {"kty": "EC", "crv": "P-256", "kid": self.name, "use": "sig",
                "x": nkey.url64(numbers.x.to_bytes(32, "big")),
                "y": nkey.url64(numbers.y.to_bytes(32, "big"))}

    def token(self, user):
        now = int(time.time())
        parts = ({"alg": "ES256", "kid": self.name}, {"sub": user, "iat": now, "exp": now + 600})
        text = ".".join(nkey.url64(json.dumps(part).encode()) for part in parts)
        numbers = decode_dss_signature(self.key.sign(text.encode(), ec.ECDSA(hashes.SHA256())))
        return f"{text}.{nkey.url64(b''.join(part.to_bytes(32, 'big') for part in numbers))}"


def key_set(*keys):
    return json.dumps({"keys": [key.public() for key in keys]}).encode()
