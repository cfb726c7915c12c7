"""Observes the effect of a reload on a running server and on its open connections."""
# SPDX-License-Identifier: Apache-2.0
#
# A probe is a generator with the arguments (run, old, new), where None stands for an absent
# setting. It opens connections, yields for the reload, and then checks the effect.
import json
import pathlib
import socket

from lib import case
from lib import jetstream
from lib import raw

LOGGER = 8  # Kafka's resource type


def is_served(client, request=b""):
    """Returns whether the server accepts the request without an error, and stays connected."""
    try:
        client.send(request)
        return client.flush() == b""
    except (AssertionError, OSError):
        return False


def log_level(level_of):
    def probe(run, _, new):
        client = run.kafka()
        yield
        wanted = (new and level_of(new)) or "info"
        run.test.assertEqual(client.describe_settings(LOGGER, "1")["root"], wanted.upper())
    return probe


def limit(request_of, number_of=lambda value: value, **login):
    """request_of(n) is a request that a limit of n just allows."""
    def probe(run, _, new):
        client = run.nats(**login)
        yield
        number = 250 if new is None else number_of(new)
        run.test.assertTrue(is_served(client, request_of(number)))
        run.test.assertEqual(is_served(client, request_of(number + 10)), new is None)
    return probe


def payload(size):
    return b"PUB x %d\r\n%s\r\n" % (size, b"x" * size)


def control_line(size):
    return b"PUB %s 0\r\n\r\n" % (b"x" * (size - 6))


def subscriptions(count):
    return b"".join(b"SUB x %d\r\n" % sid for sid in range(count))


def tokens(count):
    return b"SUB %s %d\r\n" % (b".".join([b"x"] * count), count)


def max_connections(run, old, new):
    case.eventually(lambda: run.page("/varz")["connections"] == 0, run.timeout_s)
    clients = [] if old == -1 else [run.nats()]
    yield
    clients += [run.nats(must_log_in=False) for _ in range(5 - len(clients))]
    run.test.assertEqual(sum(map(is_served, clients)), max(new or 5, 0))


def max_closed_clients(run, _, new):
    yield
    clients = [run.nats() for _ in range(3)]
    for client in clients:
        client.close()
    case.eventually(lambda: min(run.page("/connz?state=closed")["total"], 3) == (new or 3),
                    run.timeout_s)


def ping_interval(run, _, new):
    yield
    run.test.assertEqual(run.page("/varz")["ping_interval"] == 120 * 10**9, new is None)
    client = run.nats(must_log_in=False)
    for _ in range(2 if new else 0):
        run.test.assertEqual(client.line(), b"PING")


def ping_max(run, _, new):
    yield
    run.test.assertEqual(run.page("/varz")["ping_max"], new or 2)
    if new:
        run.test.assertEqual(run.nats(must_log_in=False).until_closed().count(b"PING"), new)


def login_timeout(run, _, new):
    yield
    run.test.assertEqual(run.page("/varz")["auth_timeout"], new or 2)


def headers(run, _, new):
    client = run.nats(no_responders=False)
    yield
    run.test.assertEqual(is_served(client, b"HPUB x 12 12\r\nNATS/1.0\r\n\r\n\r\n"), not new)


def nats_login(fields_of, without=None):
    """fields_of(value) returns the credentials that the value admits. `without` has the credentials
    for the time in which the setting is absent."""
    def probe(run, old, new):
        before, after = (fields_of(each) if each else without or {} for each in (old, new))
        client = run.nats(**before)
        yield
        run.nats(**after)
        if after:
            run.test.assertFalse(is_served(client))
            run.test.assertFalse(is_served(run.nats(must_log_in=False, **before)))
    return probe


def no_auth_user(run, _, new):
    yield
    run.test.assertEqual(is_served(run.nats(must_log_in=False)), new is not None)


def denied_subject(**login):
    def probe(run, _, new):
        client = run.nats(**login)
        yield
        for subject in ("one", "two"):
            run.test.assertEqual(is_served(client, f"PUB {subject} 0\r\n\r\n".encode()),
                                 not new or subject != new["publish"]["deny"])
    return probe


def mapping(**login):
    def probe(run, _, new):
        client = run.nats(**login)
        yield
        client.send(b"SUB * 1\r\nPUB x 0\r\n\r\n")
        run.test.assertEqual(client.message()[0].split()[1].decode(), new["x"] if new else "x")
    return probe


def exports(run, _, new):
    yield
    shown = json.dumps(run.page("/accountz?acc=A"))
    for subject in ("one", "two"):
        run.test.assertEqual(f'"{subject}"' in shown, new == [{"stream": subject}])


def imports(run, _, new):
    importer, exporter = run.nats(user="a", **{"pass": "a"}), run.nats(user="b", **{"pass": "b"})
    importer.send(b"SUB b.* 1\r\n")
    importer.flush()
    yield
    run.test.assertTrue(is_served(exporter, b"PUB b.one 0\r\n\r\nPUB b.two 0\r\n\r\n"))
    importer.send(b"PUB b.end 0\r\n\r\n")
    run.test.assertEqual(importer.message()[0].split()[1].decode(),
                         new[0]["stream"]["subject"] if new else "b.end")


def trace_destination(run, _, new):
    client = run.nats(user="a", **{"pass": "a"})
    client.send(b"SUB traces.* 1\r\n")
    yield
    header = b"NATS/1.0\r\ntraceparent: 00-a-b-01\r\n\r\n"
    client.send(b"HPUB x %d %d\r\n%s\r\n" % (len(header), len(header), header))
    client.send(b"PUB traces.end 0\r\n\r\n")
    run.test.assertEqual(client.message()[0].split()[1].decode(), new or "traces.end")


def account_jetstream(run, _, new):
    client = run.nats(user="a", **{"pass": "a"})
    yield
    client.send(b"SUB reply 1\r\nPUB $JS.API.INFO reply 0\r\n\r\n")
    body = client.message()[1]
    limits = json.loads(body).get("limits", {}) if body.startswith(b"{") else {}
    run.test.assertEqual(limits.get("max_streams") or None, new and new["max_streams"])


def pid_file(run, _, new):
    yield
    if new:
        run.test.assertEqual(pathlib.Path(new).read_text(encoding="ascii"), str(run.process.pid))


def stream_size(storage):
    def probe(run, _, new):
        client = jetstream.Client(run.ports["nats"], timeout_s=run.timeout_s)
        run.clients.enter_context(client)
        yield
        size = new or 4 << 20
        config = {"name": "S", "storage": storage, "max_bytes": size + 1}
        run.test.assertEqual("error" in client.api("STREAM.CREATE.S", config), new is not None)
        client.forget_streams()
        client.must("STREAM.CREATE.S", {**config, "max_bytes": size})
        client.forget_streams()
    return probe


def server_limits(run, _, new):
    yield
    run.test.assertEqual(run.page("/jsz")["limits"].get("max_ack_pending"),
                         new and new["max_ack_pending"])


def kafka_login(login_of, without=None):
    """Likewise for the users of a SASL listener; login_of(value) may return None."""
    def probe(run, old, new):
        before, after = (without if each is None else login_of(each) for each in (old, new))
        client = run.kafka()
        if before:
            run.test.assertEqual(client.login(*before)["error_code"], 0)
        yield
        if after:
            run.test.assertEqual(run.kafka().login(*after)["error_code"], 0)
        if before and before != after:
            run.test.assertNotEqual(run.kafka().login(*before)["error_code"], 0)
            with run.test.assertRaises((raw.Closed, OSError)):
                client.metadata()
    return probe


def topics(run, _, new):
    """A topic stays when the file no longer names it."""
    client = run.kafka()
    yield
    for name in new or ("one", "two"):
        case.eventually(lambda name=name: isinstance(client.describe_topic(name), dict),
                        run.timeout_s)


def pins(run, old, new):
    def holder(value):
        return next(name for name in ("one", "two") if run.pin(name) in (value or [run.pin("one")]))
    client = run.secure_nats(holder(old))
    yield
    case.eventually(lambda: run.is_admitted(holder(new)), run.timeout_s)
    if new:
        case.eventually(lambda: not is_served(client), run.timeout_s, what="it is still connected")
    else:
        run.test.assertTrue(is_served(client))


def route_login(run, _, new):
    yield
    with socket.create_connection(("127.0.0.1", run.ports["route"]), run.timeout_s) as route:
        info = json.loads(route.makefile("rb").readline()[len("INFO "):])
    run.test.assertEqual(info.get("auth_required", False), new is not None)
