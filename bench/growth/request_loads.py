"""The loads on the tables that remember NATS requests until they are answered."""
# SPDX-License-Identifier: Apache-2.0
from connection_loads import subscriber
from login_loads import ANONYMOUS
from rig import Rig
from rig import Row
from rig import in_parts

from lib import jetstream

TABLE_SIZE = 65_536
SERVICE = {"user": "service", "pass": "secret"}
IMPORT = """no_auth_user: client
accounts {
    A { users: [{user: service, password: secret}], exports: [{service: work}] }
    B { users: [{user: client, password: secret}], jetstream: enabled
        imports: [{service: {account: A, subject: work}}] } }"""
RESPONSES = """no_auth_user: client
authorization { users: [{user: client, password: secret}
    {user: service, password: secret, permissions: {allow_responses: true}}] }"""
LEAST_LOADED = "queue_groups { balance: least_loaded }"


def received(client: jetstream.Client) -> list[bytes]:
    """Returns the first lines of the messages before a PONG, at a fraction of settle()'s cost."""
    client.send(b"PING\r\n")
    data, client.buffer = client.buffer, b""
    while b"PONG\r\n" not in data:
        more = client.socket.recv(1 << 20)
        assert more, data[-200:]
        data += more
    data, client.buffer = data.split(b"PONG\r\n", 1)
    assert b"-ERR" not in data, data[data.find(b"-ERR"):][:200]
    return [line for line in data.split(b"\r\n") if line.startswith((b"MSG ", b"HMSG ", b"LMSG "))]


def answer_late(rig: Rig, service: jetstream.Client, size: int) -> None:
    """The service reads all requests, and then answers the newest 65,536."""
    rig.nats.subscribe("reply.*")
    numbers, requests = rig.shuffled(size), []
    with rig.measure(size + TABLE_SIZE):
        for part in in_parts(numbers, 2000):
            rig.nats.send(b"".join(b"PUB work reply.%d 0\r\n\r\n" % number for number in part))
            assert not received(rig.nats)
            requests += received(service)
        assert len(requests) == size
        for part in in_parts([size - 1 - age for age in rig.shuffled(TABLE_SIZE)], 2000):
            service.send(b"".join(b"PUB %s 0\r\n\r\n" % requests[at].split()[3] for at in part))
            assert not received(service)
            assert received(rig.nats) == [b"MSG reply.%d 1 0" % numbers[at] for at in part]


def imported_requests(rig: Rig, size: int) -> None:
    """Unanswered requests to a service of another account."""
    answer_late(rig, subscriber(rig, "work", **SERVICE), size)


def allowed_responses(rig: Rig, size: int) -> None:
    """Unanswered requests to a user with allow_responses."""
    answer_late(rig, subscriber(rig, "work", **SERVICE), size)


def balanced_requests(rig: Rig, size: int) -> None:
    """Unanswered requests to a queue group with least_loaded."""
    service = subscriber(rig, "work", "workers")
    service.subscribe("work", "workers")
    service.flush()
    answer_late(rig, service, size)


def balanced_members(rig: Rig, size: int) -> None:
    """Members of queue groups with least_loaded, which leave after one request."""
    visit = (b"SUB work.# workers a#\r\nSUB work.# workers b#\r\n"
             b"PUB work.# reply.a# 0\r\n\r\nPUB work.# reply.b# 0\r\n\r\nUNSUB a#\r\nUNSUB b#\r\n")
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size // 2)):
            rig.nats.send(b"".join(visit.replace(b"#", b"%d" % index) for index in part))
            assert len(received(rig.nats)) == 2 * len(part)


ROWS = (
    Row(imported_requests, TABLE_SIZE, ANONYMOUS, IMPORT),
    Row(allowed_responses, TABLE_SIZE, ANONYMOUS, RESPONSES),
    Row(balanced_requests, TABLE_SIZE, config=LEAST_LOADED),
    Row(balanced_members, TABLE_SIZE, config=LEAST_LOADED),
)
