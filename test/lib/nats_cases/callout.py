"""A service that responds to auth callouts, and the configuration that names it."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import socket
import threading

from lib import case
from lib import nkey

SLOWER = case.SLOWER
SUBJECT = b"$SYS.REQ.USER.AUTH"
ISSUER, STRANGER = nkey.Key("A", 1), nkey.Key("A", 2)
CONFIG = f"""
authorization {{
    timeout: %s
    auth_callout {{ issuer: {ISSUER.public}, account: AUTH, auth_users: [service]%s }}
}}
accounts {{
    AUTH {{ users: [ {{ user: service, password: s }}, {{ user: other, password: o }} ] }}
    SHOP {{ users: [ {{ user: ann, password: a }} ], limits {{ max_payload: 100 }} }}
    BANK {{ users: [ {{ user: bob, password: b }} ] }}
}}
"""


class Named:
    """A key for which only the public part is known."""

    def __init__(self, public):
        self.public = public


def claims_of(token):
    """Returns (header, claims) of a JWT."""
    return [json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))
            for part in token.decode().split(".")[:2]]


class Service:
    """A callout service that responds with decide(request), or not at all if that is None."""

    def __init__(self, client, decide, curve=None):
        self.requests = []
        self.asked = threading.Event()
        self.ready = threading.Event()
        self.decide = decide
        self.curve = curve
        self.client = client
        self.client.send(b"SUB %s auth 1\r\nPING\r\n" % SUBJECT)
        self.thread = threading.Thread(target=self.run)
        self.thread.start()
        if not self.ready.wait(60 * SLOWER):
            raise AssertionError("the service cannot subscribe")

    def run(self):
        while line := self.client.spoken():
            if line == b"PONG":
                self.ready.set()
                continue
            fields = line.split()
            self.serve(fields[3], self.client.take(int(fields[-1]) + 2)[:-2])

    def serve(self, reply, token):
        if self.curve:
            header, _, token = token.partition(b"\r\n\r\n")
            server = header.split(b"Nats-Server-Xkey: ")[1].decode()
            token = self.curve.open(token, server)
        claims = claims_of(token)[1]
        self.requests.append(claims)
        self.asked.set()
        said = self.decide(claims["nats"])
        if said is None:
            return
        said = said.encode()
        if self.curve:
            said = self.curve.seal(said, claims["nats"]["server_id"]["xkey"])
        self.client.send(b"PUB %s %d\r\n%s\r\n" % (reply, len(said), said))

    def close(self):
        self.client.socket.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.client.close()


def answer(request, signer=ISSUER, audience=None, user=None, **claims):
    """Returns an authorization response with these claims."""
    return signer.token(Named(user or request["user_nkey"]), "authorization_response", claims,
                        aud=audience or request["server_id"]["id"])


def admit(request, account="SHOP", signer=ISSUER, user=None, claims=None, **options):
    """Returns a response that accepts the client."""
    key = Named(user or request["user_nkey"])
    options = {"aud": account, "name": request["connect_opts"].get("user", ""), **options}
    return answer(request, jwt=signer.token(key, "user", claims or {}, **options))
