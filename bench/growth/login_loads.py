"""The loads on logins, and on the accounts and users of an operator."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import json
import re
import socket
import tempfile
from collections.abc import Sequence

from connection_loads import visit_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from stream_loads import create

from lib import nkey
from lib import pushes

ANONYMOUS = "anonymous: true"
USER_COUNT, USER_SESSIONS_MAX = 70, 256
USERS = "no_auth_user: u0\nauthorization { users: [%s] }" % ", ".join(
    f"{{user: u{index}, password: secret}}" for index in range(USER_COUNT))
PADDING = "x" * 20_000  # lets a few thousand JWTs exceed the memory
PONG = b"PONG\r\n"
VIOLATION = b"Authorization Violation"
ACCOUNT = nkey.Key("A", 2)


def key_of(kind: str, index: int) -> nkey.Key:
    return nkey.Key(kind, 0, index.to_bytes(32, "big"))


def bearer(account: nkey.Key, user: nkey.Key = pushes.USER, **claims: object) -> str:
    return str(account.token(user, "user", {**pushes.UNLIMITED, "bearer_token": True, **claims},
                             name=user.public))


def login(token: str) -> bytes:
    return b'CONNECT {"verbose":false,"jwt":"%s"}\r\n' % token.encode()


def operator_mode(rig: Rig) -> str:
    """Clients without a JWT, such as those of the rig, join ACCOUNT."""
    folder = rig.enter_context(tempfile.TemporaryDirectory())
    return (f"{pushes.configuration(folder)}default_sentinel: {bearer(ACCOUNT)}\n"
            f"resolver_preload {{ {ACCOUNT.public}: {pushes.account(ACCOUNT)} }}\n"
            "max_control_line: 65536")


def basic(user: int) -> str:
    return "Basic " + base64.b64encode(f"u{user}:secret".encode()).decode()


def query_status(connection: http.client.HTTPConnection, session: str) -> int:
    connection.request("POST", "/api/v1/sql", b'{"sql":"SELECT 1"}',
                       {"Content-Type": "application/json", "Leat-Session": session})
    response = connection.getresponse()
    response.read()
    return response.status


def log_in_all(rig: Rig, users: Sequence[int]) -> bytes:
    """Sends the logins at once, and returns all responses."""
    requests = ("POST /api/v1/login HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n"
                f"Content-Type: application/json\r\nAuthorization: {basic(user)}\r\n"
                for user in users)
    with socket.create_connection(("127.0.0.1", rig.http_port), TIMEOUT_S) as client:
        client.sendall("\r\n".join(requests).encode() + b"Connection: close\r\n\r\n")
        return b"".join(iter(lambda: client.recv(1 << 16), b""))


def browser(rig: Rig) -> http.client.HTTPConnection:
    return rig.enter_context(contextlib.closing(
        http.client.HTTPConnection("127.0.0.1", rig.http_port, TIMEOUT_S)))


def login_sessions(rig: Rig, size: int) -> None:
    """HTTP logins of 70 users, who each keep 256 sessions."""
    users = rig.draws(USER_COUNT, size)
    with rig.measure(size):
        sessions = [session for part in in_parts(users, 100) for session in re.findall(
            r'"session":"([^"]+)"', log_in_all(rig, part).decode())]
    connection = browser(rig)
    for index in rig.draws(size, 100):
        is_kept = users[index:].count(users[index]) <= USER_SESSIONS_MAX
        assert query_status(connection, sessions[index]) == (200 if is_kept else 401)


def failed_logins(rig: Rig, size: int) -> None:
    """Users with a wrong password, of whom too few share an address to be delayed."""
    script = b'CONNECT {"user":"u%d","pass":"%s"}\r\nPING\r\n'
    scripts = [script % (index, b"wrong") for index in rig.shuffled(size)]
    with rig.measure(size):
        assert all(VIOLATION in answer for answer in visit_all(rig, scripts, VIOLATION))
    assert PONG in visit_all(rig, [script % (1, b"secret")], PONG)[0]


def creator_tokens(rig: Rig, size: int) -> None:
    """Users with a JWT of 27 KB, who each create and delete a push consumer."""
    def script(index: int) -> bytes:
        config = {"stream_name": "s", "config": {"deliver_subject": "to", "mem_storage": True}}
        return b"".join((
            login(bearer(ACCOUNT, key_of("U", index), tags=[PADDING])), b"SUB r%d 1\r\n" % index,
            rig.nats.encode(f"$JS.API.CONSUMER.CREATE.s.{index}", json.dumps(config), (), "other"),
            rig.nats.encode(f"$JS.API.CONSUMER.DELETE.s.{index}", b"", (), f"r{index}")))
    create(rig)
    scripts = [script(index) for index in rig.shuffled(size)]
    with rig.measure(size):
        answers = visit_all(rig, scripts, b"delete_response")
    rig.result.refused_count = sum(b'"success":true' not in answer for answer in answers)
    assert rig.result.refused_count < size


def account_tokens(rig: Rig, size: int) -> None:
    """Accounts with a JWT of 27 KB, which the operator pushes, and in which a user logs in."""
    system = rig.enter_context(pushes.Client(rig.server.nats_port))
    with rig.measure(size):
        for part in in_parts([key_of("A", index) for index in rig.shuffled(size)], 20):
            system.burst([("$SYS.REQ.CLAIMS.UPDATE", pushes.account(key, tags=[PADDING]), ())
                          for key in part])
            answers = visit_all(rig, [login(bearer(key)) + b"PING\r\n" for key in part], PONG)
            rig.result.refused_count += sum(PONG not in answer for answer in answers)
    assert rig.result.refused_count < size


def unknown_accounts(rig: Rig, size: int) -> None:
    """Logins to accounts that the resolver does not have."""
    scripts = [login(bearer(key_of("A", index))) for index in rig.shuffled(size)]
    with rig.measure(size):
        assert all(VIOLATION in answer for answer in visit_all(rig, scripts, VIOLATION))


ROWS = (
    Row(login_sessions, 2000, ANONYMOUS, USERS),
    Row(failed_logins, 2000, ANONYMOUS, USERS),
    Row(creator_tokens, 300, ANONYMOUS, operator_mode),
    Row(account_tokens, 200, ANONYMOUS, operator_mode),
    Row(unknown_accounts, 300, ANONYMOUS, operator_mode),
)
