#!/usr/bin/env python3
"""Adds, changes and removes each setting of the reference, and requires an effect or a warning."""
# SPDX-License-Identifier: Apache-2.0
import collections
import contextlib
import hashlib
import json
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request

from lib import api
from lib import bucket
from lib import case
from lib import leatd
from lib import nats
from lib import pki
from lib import raw
from lib import reference
from lib.server import reload_probes
from lib.server import reload_rows

TABLES = reference.tables()
TESTS = pathlib.Path(__file__).resolve().parents[1]
# The tables whose values are derived from the reference. Groups have no settings in a file.
DERIVED = ("Kafka broker", "Topics", "Groups", "Settings without effect", "Refused settings")
LISTS = re.compile(r"(?:take effect|new connections|without effect in Leat): ([^;(\n]+)")
INVALID_CONFIG, INVALID_REQUEST = 40, 42
SCOPES = {"Kafka": ("ssl", ("kafka",)), "Kafka, cluster member": ("member", ("kafka",)),
          "NATS": ("plain", ()), "block `jetstream`": ("plain", ("jetstream",)),
          "block `tls`": ("tls", ("tls",))}


def merged(config, more):
    """Returns config with the settings of more, where None removes a setting."""
    result = dict(config)
    for key, value in more.items():
        if value is None:
            result.pop(key, None)
        elif isinstance(value, dict):
            result[key] = merged(result.get(key, {}), value)
        else:
            result[key] = value
    return result


def at(path, value):
    return {path[0]: at(path[1:], value)} if path else value


def added(config, path, row, value):
    return merged(merged(config, row.needs), at(path, value))


def base(name):
    return merged(reload_rows.PLAIN, reload_rows.BASES[name])


def is_named(lines, path, alias=""):
    """Whether a warning lists the setting, its block, or a key in it."""
    names = {name.strip() for found in LISTS.findall("".join(lines)) for name in found.split(",")}
    own = {".".join(path[:end]) for end in range(1, len(path) + 1)} - {"kafka"}
    return bool(names & (own | {alias, path[-1]})) or any(
        name.startswith(".".join(path) + ".") for name in names if path[0] != "kafka")


class Run(leatd.Server):
    """A server whose configuration is a dict, and the clients of the current step."""

    timeout_s = 30 * case.SLOWER

    def __init__(self, test, config):
        super().__init__()
        self.test, self.settings = test, config
        self.ports = collections.defaultdict(leatd.free_port)
        self.clients = contextlib.ExitStack()

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_):
        self.clients.close()
        try:
            self.test.assertEqual(self.stop(), 0, self.tail())
        finally:
            self.close()

    def pin(self, name):
        return self.test.pins[name]

    def expand(self, value):
        def word(found):
            name = found[1].lower()
            places = {"dir": self.folder, "pki": self.test.pki}
            return str(self.pin(name[4:]) if name.startswith("pin_") else
                       places.get(name) or self.ports[name])
        text = re.sub(r'"@(\w+\d)@"', word, json.dumps(value))
        return json.loads(re.sub(r"@(\w+)@", word, text))

    def command(self):
        path = self.folder / "leat.conf"
        path.write_text("".join(f"{key}: {json.dumps(value, indent=1)}\n"
                                for key, value in self.expand(self.settings).items()))
        return [leatd.BINARY, "--config", str(path)]

    def reload(self, config):
        """Returns the lines that the reload has logged."""
        first, self.settings = len(self.lines), config
        self.command()
        self.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: re.search("configuration (not )?reloaded", "".join(
            self.lines[first:])), self.timeout_s, 0.002, self.tail)
        return self.lines[first:]

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.ports['http']}{path}",
                                    timeout=self.timeout_s) as response:
            return json.load(response)

    def kafka(self):
        return self.clients.enter_context(api.Client(self.ports["kafka"], self.timeout_s))

    def nats(self, must_log_in=True, **fields):
        client = self.clients.enter_context(nats.Client(self.ports["nats"], self.timeout_s, False))
        with contextlib.suppress(OSError):
            client.connect(**fields)
        if must_log_in:
            self.test.assertEqual(client.flush(), b"")
        return client

    def secure(self, plain, name):
        context = ssl.create_default_context(cafile=self.test.pki / "ca.crt")
        context.load_cert_chain(self.test.pki / f"{name}.pem")
        return self.clients.enter_context(context.wrap_socket(plain, server_hostname="localhost"))

    def secure_nats(self, name):
        client = self.clients.enter_context(nats.Client(self.ports["nats"], self.timeout_s, False))
        client.socket = self.secure(client.socket, name)
        client.connect()
        client.flush()
        return client

    def is_admitted(self, name):
        try:
            return bool(self.secure_nats(name))
        except (AssertionError, OSError):
            return False


class ReloadTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.pki = pathlib.Path(tempfile.mkdtemp(prefix="leat-tls-"))
        cls.addClassCleanup(shutil.rmtree, cls.pki)
        (cls.pki / "hook.key").write_text("A" * 32, encoding="ascii")
        authority = pki.Authority(cls.pki)
        cls.pins = {name: hashlib.sha256(subprocess.run(
            ["openssl", "pkey", "-in", authority.sign(name), "-pubout", "-outform", "DER"],
            check=True, capture_output=True).stdout).hexdigest()
            for name in ("server", "one", "two")}

    def assert_accepted(self, lines):
        self.assertNotIn("not reloaded", "".join(lines))

    def assert_named(self, lines, path, alias=""):
        self.assert_accepted(lines)
        self.assertTrue(is_named(lines, path, alias), f"no warning names it: {lines}")

    def assert_refused(self, lines, name):
        """The error has the setting's name, or its line in the file."""
        found = re.search(r"not reloaded: (?:(\S+):(\d+):\d+)?.*", "".join(lines))
        self.assertTrue(found, lines)
        line = pathlib.Path(found[1]).read_text().split("\n")[int(found[2]) - 1] if found[1] else ""
        self.assertIn(name, found[0].replace(found[1] or "\n", "") + line)

    def test_each_setting_has_a_row(self):
        self.assertEqual(set(TABLES), {*reload_rows.TABLES, *DERIVED})
        for title, (_, rows) in reload_rows.TABLES.items():
            self.assertEqual({each.name for each in TABLES[title]}, set(rows), title)
            for row in rows.values():
                file, _, test = row.proof.partition("::")
                if test:
                    self.assertIn(f"def {test}(", (TESTS / file).read_text(encoding="utf-8"))

    # --- the settings with rows -------------------------------------------------------------------

    def step(self, run, config, path, row, values):
        """Reloads config, in which the setting goes from the first of the values to the second."""
        with self.subTest(".".join(path), old=values[0], new=values[1]), run.clients:
            probe = row.probe(run, *run.expand(values)) if row.probe else iter([None])
            next(probe)
            lines = run.reload(config)
            if row.is_refused and values[1] is not None:
                self.assert_refused(lines, path[-1])
            elif row.probe or row.proof or row.is_refused:
                self.assert_accepted(lines)
                self.assertFalse(is_named(lines, path), lines)
                run.page("/varz")  # the core has now passed the settings to its connections
                next(probe, None)
            elif values[1] is not None:
                self.assert_named(lines, path, row.alias)

    def remove(self, start, steps):
        """Starts a server that has the settings, and removes one at a time."""
        with Run(self, start) as run:
            for path, row, config in steps:
                with self.subTest(".".join(path), old=row.first, new=None, at_start=True):
                    self.assert_named(run.reload(config), path, row.alias)

    def check(self, *titles):
        rows = collections.defaultdict(dict)
        for block, table in map(reload_rows.TABLES.get, titles):
            for name, row in table.items():
                if row.first is not None:
                    rows[row.base][(*block, name)] = row
        for name, own in rows.items():
            self.check_base(base(name), own)

    def check_base(self, config, rows):
        with Run(self, config) as run:
            for path, row in rows.items():
                self.step(run, added(config, path, row, row.first), path, row, (None, row.first))
                self.step(run, added(config, path, row, row.second), path, row, row[:2])
                self.step(run, config, path, row, (row.second, None))

        def with_all(paths):
            result = config
            for path in paths:
                result = added(result, path, rows[path], rows[path].first)
            return result
        shared = [path for path, row in rows.items() if row.start == "shared" and
                  not (row.probe or row.proof or row.is_refused)]
        if shared:
            self.remove(with_all(shared), [
                (path, rows[path], with_all(each for each in shared if each != path))
                for path in shared])
        for path, row in rows.items():
            if row.start == "alone":
                self.remove(with_all([path]), [(path, row, config)])

    def test_the_server(self):
        self.check("Server", "The block encryption", "The block jetstream", "The block bucket")

    def test_kafka(self):
        self.check("Kafka listeners and access", "Kafka TLS", "Kafka SASL")

    def test_a_member(self):
        self.check("Kafka cluster", "Repair and balancing")

    def test_nats(self):
        self.check("NATS", "The block authorization", "An account")

    def test_tls(self):
        self.check("The block tls")

    def test_websocket(self):
        self.check("The block websocket")

    def test_mqtt(self):
        self.check("The block mqtt")

    def test_leafnodes(self):
        self.check("The block leafnodes")

    def test_routes(self):
        self.check("The block cluster")

    def test_gateways(self):
        self.check("The block gateway")

    # --- the settings whose values follow from the reference --------------------------------------

    def test_the_broker(self):
        plain = base("plain")
        settings = [each for each in TABLES["Kafka broker"] if not each.is_fixed()]
        for group in ([each for each in settings if not each.alias_of()],
                      *([each] for each in settings if each.alias_of())):
            first, second = (
                merged(plain, {"kafka": {each.name: each.values()[index] for each in group}})
                for index in (0, 1))
            with Run(self, plain) as run:
                steps = [run.reload(first)]
            with Run(self, first) as run:
                steps += [run.reload(second), run.reload(plain)]
            for each in group:
                for step, lines in zip(("add", "change", "remove"), steps):
                    with self.subTest(each.name, step=step):
                        self.assert_named(lines, ("kafka", each.name), f"kafka.{each.alias_of()}")

    def test_topics(self):
        """A setting stays when the file no longer names it, because a client may have set it."""
        settings = [each for each in TABLES["Topics"] if each.default and not each.is_fixed() and
                    each.name != "remote.storage.enable"]  # see test_tiering_of_a_topic
        with Run(self, base("plain")) as run:
            client = run.kafka()
            for index, is_written in ((0, True), (1, True), (1, False)):
                wanted = {each.name: each.values()[index] for each in settings}
                wanted["nats.subjects"] = f"subject{index}"
                self.assert_accepted(run.reload(merged(
                    base("plain"), at(("kafka", "topics", "t"), wanted if is_written else {}))))
                shown = {name: reference.text(value) for name, value in wanted.items()}
                case.eventually(lambda shown=shown: isinstance(
                    found := client.describe_topic("t"), dict) and shown.items() <= found.items(),
                    run.timeout_s, what=lambda: client.describe_topic("t"))

    def test_tiering_of_a_topic(self):
        """The setting needs a bucket, and excludes the compaction that test_topics() sets."""
        store = self.enterContext(bucket.Bucket())
        config = merged(base("plain"), {"bucket": {
            "url": f"s3://{bucket.NAME}", "endpoint": store.endpoint, "path_style": True,
            "access_key_id": bucket.ACCESS_KEY, "secret_access_key": bucket.SECRET_KEY}})
        with Run(self, config) as run:
            for is_on in (True, False):
                self.assert_accepted(run.reload(merged(config, at(("kafka", "topics", "t"), {
                    "remote.storage.enable": is_on, "remote.log.delete.on.disable": True}))))
                case.eventually_equal(lambda: any("topics/" in key for key in store.remains()),
                                      is_on, run.timeout_s)

    def test_ignored_and_refused_settings(self):
        known = {each.name for each in TABLES["Kafka cluster"]}
        steps = collections.defaultdict(list)
        for title in ("Settings without effect", "Refused settings"):
            for each in TABLES[title]:
                if each.kind != "topic" and each.name not in known:
                    name, block = SCOPES[each.kind]
                    path = (*block, each.name.replace("*", "x"))
                    steps[name].append((path, "1", title == "Refused settings"))
        steps["plain"] += [(("kafka", each.name), "true" if each.default == "false" else 2, True)
                           for each in TABLES["Kafka broker"] if each.is_fixed()]
        for name, own in steps.items():
            with Run(self, base(name)) as run:
                for path, value, is_refused in own:
                    with self.subTest(".".join(path)):
                        lines = run.reload(merged(base(name), at(path, value)))
                        if is_refused:
                            self.assert_refused(lines, path[-1])
                        else:
                            self.assert_named(lines, path)

    # --- what follows from several settings -------------------------------------------------------

    def test_a_removed_pin_closes_the_connections_of_each_port(self):
        def config(*names):
            tls = {**reload_rows.KEYS, "verify": True,
                   "pinned_certs": [self.pins[name] for name in names]}
            return merged(base("tls"), {
                "tls": tls, "cores": 2, "http": None, "https": "127.0.0.1:@HTTP@",
                "monitoring": {"verify": True},
                "websocket": {"listen": "127.0.0.1:@WEBSOCKET@", "tls": tls,
                              "handshake_timeout": "10m"}})

        def connect(port, name):
            return run.secure(socket.create_connection(
                ("127.0.0.1", run.ports[port]), run.timeout_s), name)
        with Run(self, config("one", "two")) as run:
            kept, client = run.secure_nats("one"), run.secure_nats("two")
            others = {port: connect(port, "two") for port in ("kafka", "http", "websocket")}
            self.assertEqual(kept.flush(), b"")
            self.assert_accepted(run.reload(config("one")))
            case.eventually(lambda: not reload_probes.is_served(client), run.timeout_s)
            case.eventually_equal(lambda: "".join(run.lines).count("not in pinned_certs"), 4,
                                  run.timeout_s)
            for other in others.values():
                with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
                    self.assertEqual(other.recv(1), b"")
            self.assertEqual(kept.flush(), b"")

    def test_certificates_in_place_of_passwords_do_not_leave_a_port_open(self):
        config = merged(base("plain"), {
            "authorization": {"users": reload_rows.users("a"), "timeout": 600},
            "kafka": {"listeners": "none", "anonymous": None}})
        secured = merged(config, {"tls": {**reload_rows.KEYS, "verify": True},
                                  "authorization": None})
        with Run(self, config) as run:
            self.assert_refused(run.reload(merged(secured, {"tls": {"key_file": "absent"}})),
                                "absent")
            self.assertFalse(reload_probes.is_served(run.nats(must_log_in=False)))
            for _ in range(2):
                known = run.nats(**reload_rows.A)
                silent = run.clients.enter_context(nats.Client(run.ports["nats"], connect=False))
                self.assert_accepted(run.reload(secured))
                self.assertTrue(run.page("/varz")["tls_verify"])
                for client in silent, run.nats(must_log_in=False):
                    self.assertFalse(reload_probes.is_served(client))
                self.assertTrue(reload_probes.is_served(known))
                self.assertTrue(run.is_admitted("one"))
                with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
                    run.page("/subjects")
                self.assert_accepted(run.reload(config))
                self.assertNotIn("tls_required", run.page("/varz"))

    def test_the_log_moves_to_another_file(self):
        with Run(self, base("plain")) as run:
            for name in "one", "two":
                path = run.folder / name
                run.settings = merged(base("plain"), {"log_file": str(path)})
                run.command()
                run.process.send_signal(signal.SIGHUP)
                case.eventually(lambda path=path: path.exists() and
                                "configuration reloaded" in path.read_text(), run.timeout_s)
                self.assertNotIn("restart", path.read_text())

    def test_the_http_port_is_named_when_other_ports_begin_to_need_certificates(self):
        with Run(self, base("tls")) as run:
            self.assert_named(run.reload(merged(base("tls"), {"tls": {"verify": True}})), ("http",))

    def test_the_same_settings_in_another_form_are_not_named(self):
        config = merged(base("tls"), {"server_name": "one", "kafka": {"num.partitions": 2}})
        with Run(self, config) as run:
            reordered = dict(reversed(merged(config, {"kafka": {"num.partitions": "2"}}).items()))
            self.assertEqual(LISTS.findall("".join(run.reload(reordered))), [])

    # --- changes and descriptions over the Kafka protocol -----------------------------------------

    def test_a_member_refuses_invalid_values_without_asking_a_controller(self):
        with Run(self, base("member")) as run:
            client = run.kafka()
            for name, value in reference.invalid_changes():
                code, message = client.alter_setting(raw.BROKER, "", name, value)
                self.assertIn(code, (INVALID_CONFIG, INVALID_REQUEST), (name, value))
                self.assertIn(name, message)
            responses = client.ask("AlterConfigs", resources=[
                {"resource_type": raw.TOPIC, "resource_name": "t",
                 "configs": [{"name": "retention.ms", "value": None}]},
                {"resource_type": raw.BROKER, "resource_name": "2",
                 "configs": [{"name": "min.insync.replicas", "value": "two"}]}])["responses"]
            self.assertEqual([each["error_code"] for each in responses],
                             [INVALID_REQUEST, INVALID_CONFIG])

    def test_clients_are_told_the_values_that_check_prints(self):
        secured = {"kafka": {"authorizer.class.name": reload_rows.ACLS, "super.users": "User:n",
                             "connections.max.reauth.ms": 3600000,
                             "delegation.token.secret.key": "s3cret"}}
        member = {"kafka": {"broker.rack": "west", "min.insync.replicas": 2}}
        for name, more in (("sasl", secured), ("member", member)):
            with Run(self, merged(base(name), more)) as run:
                output = leatd.run([*run.command()[1:], "--check"])[1]
                printed, client = reference.printed(output), run.kafka()
                if name == "sasl":
                    client.login("n", "n")
                described = client.describe_settings(raw.BROKER, "1")
                self.assertLessEqual({*more["kafka"], "offsets.topic.replication.factor"},
                                     set(printed) & set(described))
                self.assertNotIn("s3cret", output + str(described))
                for each in set(printed) & set(described) - {"advertised.listeners"}:
                    self.assertIn(described[each], (printed[each], None), each)


if __name__ == "__main__":
    unittest.main()
