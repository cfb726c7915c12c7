"""The loads on connections and their buffers."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import ipaddress
import json
import resource
import socket
import ssl
import tempfile
from collections.abc import Sequence
from typing import Any

from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts

from lib import jetstream
from lib import pki

TLS_HANDSHAKE = b"\x16"
CLOSED_MAX = 500


def allow_many_sockets() -> None:
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))


def connect(rig: Rig, port: int = 0, **fields: Any) -> jetstream.Client:
    client = jetstream.Client(port or rig.server.nats_port, timeout_s=TIMEOUT_S, **fields)
    rig.callback(client.close)
    return client


def subscriber(rig: Rig, subject: str, queue: str = "", **fields: Any) -> jetstream.Client:
    client = connect(rig, **fields)
    client.subscribe(subject, queue)
    assert client.flush() == b""
    return client


def subscribers(rig: Rig, count: int) -> list[jetstream.Client]:
    """Each has the subject to.INDEX."""
    allow_many_sockets()
    clients = [connect(rig) for _ in range(count)]
    for index, client in enumerate(clients):
        client.send(b"SUB to.%d 1\r\nPING\r\n" % index)
    assert all(client.spoken() == b"PONG" for client in clients)
    return clients


def source(index: int) -> tuple[str, int]:
    """Returns an address of loopback, because the failed logins of one address are delayed."""
    return str(ipaddress.ip_address("127.0.0.1") + index), 0


def visit_all(rig: Rig, scripts: Sequence[bytes], ending: bytes) -> list[bytes]:
    """Sends each script on its own connection, and reads until the ending or the server's close."""
    answers, address = [], ("127.0.0.1", rig.server.nats_port)
    for index, part in enumerate(in_parts(scripts, 25)):
        clients = [socket.create_connection(address, TIMEOUT_S, source(index)) for _ in part]
        for client, script in zip(clients, part, strict=True):
            with contextlib.suppress(ConnectionError):
                client.sendall(script)
        for client in clients:
            answers.append(b"")
            with client, contextlib.suppress(ConnectionError):
                while ending not in answers[-1] and (more := client.recv(1 << 16)):
                    answers[-1] += more
    return answers


def connections(rig: Rig, size: int) -> None:
    """Connections that get messages, and then end together."""
    clients = subscribers(rig, size)
    with rig.measure(size):
        for part in in_parts(rig.draws(size, size)):
            rig.nats.send(b"".join(b"PUB to.%d 0\r\n\r\n" % index for index in part))
            assert all(clients[index].read().subject == f"to.{index}" for index in part)
        for index in rig.shuffled(size):
            clients[index].socket.shutdown(socket.SHUT_WR)
        for client in clients:
            client.until_closed()


def connection_reports(rig: Rig, size: int) -> None:
    """Connections in /connz and sys.connections."""
    subscribers(rig, size)
    with rig.measure(size):
        assert json.loads(rig.http("/connz?subs=1&sort=idle"))["total"] >= size
        assert rig.sql("SELECT count(*) AS n FROM sys.connections")[0]["n"] >= size


def closed_connections(rig: Rig, size: int) -> None:
    """Short connections, of which /connz remembers 500."""
    with rig.measure(size):
        visit_all(rig, [b"CONNECT {}\r\nSUB to.%d 1\r\nPING\r\n" % index
                        for index in rig.shuffled(size)], b"PONG\r\n")
        assert json.loads(rig.http("/connz?state=closed"))["total"] == CLOSED_MAX


def slow_readers(rig: Rig, size: int) -> None:
    """Messages of 16 KB for four clients that do not read, with a max_pending of 8 MiB."""
    clients, targets = subscribers(rig, 4), rig.draws(4, size)
    with rig.measure(size):
        for index in targets:
            rig.nats.publish(f"to.{index}", b"x" * 16_000)
        assert rig.nats.flush() == b""
    rig.result.refused_count = json.loads(rig.http("/varz"))["slow_consumers"]
    for index, client in enumerate(clients):
        if rig.result.refused_count:
            client.until_closed()
        else:
            assert len(client.settle()) == targets.count(index)


def large_buffers(rig: Rig, size: int) -> None:
    """Messages of up to 200 KB that arrive at the same time, beside 4 MiB of free buffers."""
    clients = subscribers(rig, size)
    with rig.measure(2000):
        for _ in range(2000 // size):
            sizes = rig.draws(200_000, size)
            for index, client in enumerate(clients):
                client.send(client.encode(f"to.{index}", bytes(sizes[index]))[:-2])
            for index in rig.shuffled(size):
                clients[index].send(b"\r\n")
                assert len(clients[index].read().data) == sizes[index]


def optional_tls(rig: Rig) -> str:
    authority = pki.Authority(rig.enter_context(tempfile.TemporaryDirectory()))
    authority.sign("server")
    return f"allow_non_tls: true\n{authority.block('server', 'timeout: 2')}"


def first_byte(client: socket.socket) -> bytes:
    """Reads what the server has sent. The result is empty if it has closed the connection."""
    with contextlib.suppress(ConnectionResetError):
        return client.recv(1 << 16)[:1]
    return b""


def tls_handshakes(rig: Rig, size: int) -> None:
    """TLS handshakes whose clients stop after their first message."""
    allow_many_sockets()
    context, output = ssl.create_default_context(), ssl.MemoryBIO()
    context.set_ecdh_curve("prime256v1")  # Python may choose P-384, which is much slower
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname="localhost").do_handshake()
    hello, address = output.read(), ("127.0.0.1", rig.server.nats_port)
    with rig.measure(size), contextlib.ExitStack() as stack:
        for part in in_parts(range(size), 100):
            clients = [stack.enter_context(socket.create_connection(address, TIMEOUT_S))
                       for _ in part]
            greeted = [client for client in clients if first_byte(client)]
            for client in greeted:
                client.sendall(hello)
            answers = [first_byte(client) for client in greeted]
            rig.result.refused_count += len(part) - answers.count(TLS_HANDSHAKE)
    rig.wait_quiet()


ROWS = (
    Row(connections, 1000),
    Row(connection_reports, 1000),
    Row(closed_connections, CLOSED_MAX, config=f"max_closed_clients: {CLOSED_MAX}"),
    Row(slow_readers, 1800, config="max_pending: 8388608"),
    Row(large_buffers, 25),
    Row(tls_handshakes, 1024, config=optional_tls),
)
