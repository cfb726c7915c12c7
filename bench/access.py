"""Measures the cost of logins, ACLs, permissions, masks and the audit log."""
# SPDX-License-Identifier: Apache-2.0
#
# The clients are those of the tests, so only the servers' CPU time is reported. All servers of a
# row stay up, and take turns at each load. The side "unaudited" is Leat without its audit log, and
# "unmasked" is Leat for a user who has READ.
import base64
import contextlib
import functools
import hashlib
import hmac
import json
import os
import secrets
import struct
import sys
import time
from collections.abc import Callable
from collections.abc import Iterator
from typing import Any

import kafka

import nats
import perf
import results
import rounds
import secured
import usage

sys.path.append(str(results.ROOT / "test"))
from lib import batch
from lib import nats as nats_client
from lib import raw

USER, PASSWORD = secured.USER, secured.PASSWORD
MASKED, ADMIN, STORED = "masked", "admin", "stored"  # only the last is a SCRAM user
BCRYPT = "$2a$11$abcdefghijklmnopqrstuuK3RTTRc2Gd6wmJIaSvwlZR6TluAEI3u"  # of PASSWORD
SERVER = """listeners=PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{secure}{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,\
CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN
listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config={scram} required;
listener.name.sasl_plaintext.plain.sasl.jaas.config={module} required {users};
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:admin
"""
PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
SASL_HANDSHAKE, CREATE_ACLS, SASL_AUTHENTICATE, ALTER_SCRAM = 17, 30, 36, 51
TOPIC, GROUP, LITERAL, PREFIXED, ALL, ALLOW = 2, 3, 3, 4, 2, 3
TOPIC_AUTHORIZATION_FAILED = 29
FEW, MANY, IN_FLIGHT = 10, 10_000, 16
SALT, ITERATIONS = b"0123456789abcdef", 4096
SALTED = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), SALT, ITERATIONS)
RECORD_SIZES, CARD = (100, 10_000), "4111111111111111"
RULES = ("id=keep", "items=keep", "card=last:4", "email=hash")
Step = Callable[[], int]  # returns the number of its operations


def measure(bench: Any, side: str, server: Any, step: Step) -> dict[str, float]:
    meter, count = usage.Meter(side, [server]), 0
    until_s = time.monotonic() + bench.arguments.seconds
    while time.monotonic() < until_s:
        count += step()
    return meter.stop().figures(count)


# --- Kafka ----------------------------------------------------------------------------------------


def authenticate(client: raw.Client, text: str) -> str:
    reader = client.call(SASL_AUTHENTICATE, 1, struct.pack(">i", len(text)) + text.encode())
    code, message = reader.take("h"), reader.string()
    assert code == 0, message
    return reader.blob().decode()


def login(port: int, mechanism: str = "PLAIN", user: str = USER) -> raw.Client:
    client = raw.Client(port)
    assert client.call(SASL_HANDSHAKE, 1, raw.string(mechanism)).take("h") == 0
    if mechanism == "PLAIN":
        authenticate(client, f"\0{user}\0{PASSWORD}")
        return client
    first = f"n={user},r={secrets.token_hex(12)}"
    offer = authenticate(client, f"n,,{first}")
    last, key = f"c=biws,{offer.partition(',')[0]}", hmac.digest(SALTED, b"Client Key", "sha256")
    signed = hmac.digest(hashlib.sha256(key).digest(), f"{first},{offer},{last}".encode(), "sha256")
    proof = bytes(a ^ b for a, b in zip(key, signed, strict=True))
    authenticate(client, f"{last},p={base64.b64encode(proof).decode()}")
    return client


def acls(count: int) -> Iterator[bytes]:
    """The first is the user's. A fifth of the others give its topic to further users."""
    for number in range(count):
        resource, pattern, name, user = (
            (TOPIC, PREFIXED, "bench", USER) if number == 0
            else (TOPIC, LITERAL, "bench", f"reader-{number}") if number % 5 == 0
            else (TOPIC, PREFIXED, f"be{number}", USER) if number % 5 == 1
            else (GROUP if number % 5 == 2 else TOPIC, LITERAL, f"a{number}", f"u{number % 100}"))
        yield (bytes([resource]) + raw.string(name) + bytes([pattern]) + raw.string(f"User:{user}")
               + raw.string("*") + bytes([ALL, ALLOW]))


def records(size: int, count: int) -> bytes:
    """Returns a batch of orders, which have as many items as give them about this size."""
    def order(number: int) -> bytes:
        items = [{"product": f"p-{number + at:06}", "quantity": at % 9, "price": 12.5}
                 for at in range((size - 100) // 55)]
        return json.dumps({"id": number, "card": CARD, "email": f"user{number}@example.org",
                           "phone": "5550100", "items": items}).encode()

    return batch.build([(None, order(number)) for number in range(count)], int(time.time() * 1000))


def start(bench: Any, side: str, acl_count: int) -> perf.Brokers:
    users = " ".join(f'user_{user}="{PASSWORD}"' for user in (USER, MASKED, ADMIN))
    settings = functools.partial(SERVER.format, plain=bench.port, secure=bench.link_port,
                                 scram=secured.MODULE, module=PLAIN_MODULE, users=users)
    if side == "kafka":
        server, _ = kafka.kafka(
            bench, settings(controller=f",CONTROLLER://127.0.0.1:{bench.nats_port}"))
    else:
        file, config, key = (bench.folder / name for name in ("properties", "conf", "hash.key"))
        file.write_text(f"{settings(controller='')}log.dirs={bench.fresh_data()}\n"
                        f"leat.audit.log={json.dumps(side == 'leatd')}\n")
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        config.write_text(f'listen: none\nhttp: "127.0.0.1:{bench.nats_port}"\n'
                          f'masking {{ hash_key_file: "{key}" }}\n')
        server, _ = bench.start([bench.leatd_path, "--kafka-config", file, "--config", config],
                                pinned=False)
    with raw.Client(bench.port) as admin:
        one = (raw.compact(STORED) + struct.pack(">bi", 1, ITERATIONS) + raw.compact(SALT)
               + raw.compact(SALTED) + b"\0")
        admin.call_compact(ALTER_SCRAM, 0, raw.compact_array([]) + raw.compact_array([one]) + b"\0")
        reader = admin.call(CREATE_ACLS, 1, raw.array(list(acls(acl_count))))
        assert reader.take("ii")[1] == acl_count
        assert all((reader.take("h"), reader.string())[0] == 0 for _ in range(acl_count))
    brokers = perf.Brokers(bench, side, [server], [bench.port])
    brokers.create("bench", 1)  # a broker that has the topic also has the earlier ACLs
    return brokers


def pipelined(client: raw.Client, api: int, bodies: list[bytes], code: int = 0) -> Step:
    """Sends requests to produce or to fetch, IN_FLIGHT at a time. Each must have this result."""
    version, read = (7, client.produce_answer) if api == raw.PRODUCE else (4, client.fetch_answer)
    trains = [b"".join(raw.frame(api, version, 0, bodies[(first + at) % len(bodies)])
                       for at in range(IN_FLIGHT)) for first in range(0, len(bodies), IN_FLIGHT)]

    def step() -> int:
        for train in trains:
            client.socket.sendall(train)
            assert all(read(client.receive()[1])[0] == code for _ in range(IN_FLIGHT))
        return len(trains) * IN_FLIGHT

    return step


def reading(client: raw.Client, size: int, is_masked: bool) -> Step:
    """Fetches a topic of one batch."""
    def step() -> int:
        code, count, data = client.fetch(f"bench-{size}", 0, 0)
        assert code == 0 and (CARD.encode() in data[:200]) != is_masked
        return count

    found = batch.split(client.fetch(f"bench-{size}", 0, 0)[2])
    assert sum(each.count for each in found) == step()
    return step


def kafka_steps(brokers: perf.Brokers, acl_count: int) -> dict[str, Step]:
    """Returns the steps by side and part."""
    bench, side, port = brokers.bench, brokers.side, brokers.bench.link_port
    client, one = login(port), records(100, 1)
    steps = {
        f"produce, {acl_count} ACLs":
            pipelined(client, raw.PRODUCE, [client.produce_body("bench", 0, one)]),
        f"fetch, {acl_count} ACLs":
            pipelined(client, raw.FETCH, [client.fetch_body("bench", 0, 0, size=len(one))])}
    assert client.produce("bench", 0, one)[0] == 0
    if acl_count == MANY:
        return {f"{side}/{part}": step for part, step in steps.items()}
    steps["login, PLAIN"] = lambda: login(port).close() or 1
    steps["login, SCRAM"] = lambda: login(port, "SCRAM-SHA-256", STORED).close() or 1
    for count in 1, 2048:  # the audit log counts repetitions, and has a limit on distinct refusals
        steps[f"refusals, {count} topics"] = pipelined(
            client, raw.PRODUCE, [client.produce_body(f"closed-{n}", 0, one) for n in range(count)],
            TOPIC_AUTHORIZATION_FAILED)

    def change() -> int:
        value = str(10**9 + client.correlation)
        assert client.alter_topic("bench", "retention.ms", value)[0] == 0
        return 1

    steps = {f"{side}/{part}": step for part, step in {**steps, "change": change}.items()}
    for size in RECORD_SIZES if side != "unaudited" else ():
        topic, part = f"bench-{size}", f"mask, {size} B"
        brokers.create(topic, 1)
        assert client.produce(topic, 0, records(size, 500_000 // size))[0] == 0
        steps[f"{'kafka' if side == 'kafka' else 'unmasked'}/{part}"] = reading(client, size, False)
        if side == "leatd":
            address = (f"-b 127.0.0.1:{port} --http 127.0.0.1:{bench.nats_port} -X sasl.username="
                       f"{ADMIN} -X sasl.password={PASSWORD} -X sasl.mechanism=PLAIN "
                       "-X security.protocol=sasl_plaintext").split()
            for words in ("create", topic, topic, *RULES, "--unchecked"), ("allow", topic, MASKED):
                bench.run_tool([bench.leatd_path.with_name("leat"), "mask", *words, *address])
            steps[f"leatd/{part}"] = reading(login(port, user=MASKED), size, True)
    return steps


def kafka_loads(bench: Any) -> dict[str, perf.Load]:
    loads = {}
    servers = (("leatd", FEW), ("leatd", MANY), ("unaudited", FEW), ("kafka", FEW), ("kafka", MANY))
    for index, (side, acl_count) in enumerate(servers):
        if bench.has_side(side):
            brokers = start(bench.sibling(f"{side}-{acl_count}", index), side, acl_count)
            loads |= brokers.warmed(
                {name: functools.partial(measure, bench, side, brokers.servers[0], step)
                 for name, step in kafka_steps(brokers, acl_count).items()}, {})
    return loads


# --- NATS -----------------------------------------------------------------------------------------


def publishing(port: int, user: str, subjects: list[str], is_refused: bool = False) -> Step:
    client = nats_client.Client(port, user=user, **{"pass": PASSWORD})
    count = 1000 if is_refused else MANY
    data = b"".join(f"PUB {subjects[at % len(subjects)]} 128\r\n{'x' * 128}\r\n".encode()
                    for at in range(count))

    def step() -> int:
        client.send(data)
        assert client.flush().count(b"-ERR") == count * is_refused
        return count

    return step


def connect(port: int, user: str) -> int:
    with nats_client.Client(port, user=user, **{"pass": PASSWORD}) as client:
        assert client.flush() == b""
    return 1


def nats_loads(bench: Any) -> dict[str, perf.Load]:
    rules = {"allow": [f"shop{n}.*.>" for n in range(100)],
             "deny": [f"shop{n}.secret.>" for n in range(10)]}
    users = [{"user": "free", "password": PASSWORD}, {"user": "hashed", "password": BCRYPT},
             {"user": USER, "password": PASSWORD, "permissions": {"publish": rules}}]
    subjects, loads = [f"shop{n % 100}.orders.{n}" for n in range(MANY)], {}
    for index, side in enumerate(filter(bench.has_side, ("nats-server", "leatd", "unaudited"))):
        own = bench.sibling(side, index)
        config, port = own.folder / "nats.conf", own.nats_port
        text = f"listen: 127.0.0.1:{port}\nauthorization {{ users: {json.dumps(users)} }}\n"
        command = [nats.peer_path(bench.arguments.build), "--config", config]
        if side != "nats-server":
            text += f"kafka {{ listen: none, leat.audit.log: {json.dumps(side == 'leatd')} }}\n"
            command = [bench.leatd_path, "--config", config, "--data", own.fresh_data()]
        config.write_text(text)
        server = own.launch(command, False)
        nats.await_info(own, server)
        steps = {"login": functools.partial(connect, port, "free"),
                 "login, permissions": functools.partial(connect, port, USER),
                 "login, bcrypt": functools.partial(connect, port, "hashed"),
                 "publish, no permissions": publishing(port, "free", subjects[:1]),
                 "publish, 1 subject": publishing(port, USER, subjects[50:51]),
                 f"publish, {MANY} subjects": publishing(port, USER, subjects),
                 "refusals": publishing(port, USER, ["shop1.secret.a"], True)}
        for part, step in steps.items():
            if bench.has_part(f"{side}/{part}") and (side != "unaudited" or "," not in part):
                loads[f"{side}/{part}"] = functools.partial(measure, bench, side, server, step)
                loads[f"{side}/{part}"]()
    return loads


class Access:
    metrics = (("cpu_s_m", "CPU us/operation", 3),)

    def __init__(self, loads: Callable[[Any], dict[str, perf.Load]]) -> None:
        self.loads = loads

    @contextlib.contextmanager
    def prepared(self, bench: Any) -> Iterator[Callable[[], perf.Round]]:
        def one_round() -> perf.Round:
            os.sync()
            return {name: loads[name]() for name in sorted(loads, key=lambda n: n.split("/")[1])}

        try:
            loads = self.loads(bench.sibling(self.loads.__name__, 0))
            yield one_round
        finally:
            rounds.stop_servers(bench)


KAFKA_ROWS = {"access-kafka": ("logins, ACLs, masks and the audit log", Access(kafka_loads))}
ROWS = {**KAFKA_ROWS,
        "access-nats": ("logins, permissions and the audit log", Access(nats_loads))}
