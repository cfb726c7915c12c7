"""The settings of a founded cluster: its files, its controllers and its clients must agree."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import re

from lib import api
from lib import case
from lib import founders
from lib import leatd
from lib import raw
from lib import reference

TABLES = reference.tables()
GROUP = 32  # Kafka's resource type
IN_SYNC = "min.insync.replicas"
# Kafka's controller has no use for these, or would apply them to its own listener.
ONLY_FOR_BROKERS = re.compile(
    r"auto\.create\.|connections\.|errors\.deadletterqueue\.|fetch\.|leat\.|max\.|offsets?\.|"
    r"producer\.|quota\.|share\.coordinator\.|socket\.|telemetry\.|transaction")
WRITTEN = {each.name: each.values()[0] for each in TABLES["Kafka broker"]
           if not each.is_fixed() and not each.alias_of() and each.name != "node.id"} | {
    IN_SYNC: 1, "default.replication.factor": 2, "broker.session.timeout.ms": 6000,
    "broker.heartbeat.interval.ms": 300}


class SettingsTest(founders.Case):
    timeout_s = 240 * case.SLOWER

    def configure(self, node, **more):
        settings = {**WRITTEN, **more, "listeners": f"SASL_PLAINTEXT://localhost:{node.port}",
                    "users": {"admin": "pw"}, "delegation.token.secret.key": " kéy",
                    "broker.rack": node.name}
        lines = "\n".join(f"{name}: {json.dumps(value, ensure_ascii=False)}"
                          for name, value in settings.items())
        node.configure(self.nodes, cluster="authorization { user: route, password: s3cret }",
                       more=f"kafka {{\n{lines}\n}}\nauthorization {{ user: a, password: b }}")

    def client(self, index=0):
        client = api.Client(self.nodes[index].port, self.timeout_s)
        self.addCleanup(client.close)
        self.assertEqual(client.login("admin", "pw")["error_code"], 0)
        return client

    def wait_running(self):
        def is_whole(report):
            return ([each["fenced"] for each in report.get("brokers", ())] == [False] * 3 and
                    [each["current"] for each in report.get("voters", ())] == [True] * 3)
        for node in self.nodes:
            self.until(lambda node=node: is_whole(node.report()), node.report)

    def stored(self):
        return self.client(1).describe_settings(raw.BROKER, "")

    def test_a_founded_cluster(self):
        self.nodes = [self.node(name) for name in ("n1", "n2", "n3")]
        for node in self.nodes:
            self.configure(node)
            node.start()
        self.wait_running()
        for step in (self.the_controller_has_the_settings, self.topics_get_the_defaults,
                     self.groups_have_the_limits, self.tokens_are_issued,
                     self.the_listener_is_advertised_by_name, self.a_node_describes_its_settings,
                     self.a_change_during_a_full_stop_keeps_the_leaders,
                     self.a_changed_file_changes_the_in_sync_minimum,
                     self.a_value_set_at_run_time_stays, self.an_invalid_stored_value_is_replaced,
                     self.invalid_values_are_refused):
            with self.subTest(step.__name__):
                step()

    def the_controller_has_the_settings(self):
        active = self.nodes[0].report()["controller"]
        found = self.client().describe_settings(raw.BROKER, str(active))
        wanted = {name: reference.text(value) for name, value in WRITTEN.items()
                  if not ONLY_FOR_BROKERS.match(name)}
        wanted["log.cleaner.io.max.bytes.per.second"] = "2.000000001E9"  # a double, in Java's form
        self.assertEqual({name: found.get(name) for name in wanted}, wanted)

    def topics_get_the_defaults(self):
        client = self.client()
        (made,) = client.ask("CreateTopics", timeout_ms=60000, topics=[
            {"name": "t", "num_partitions": -1, "replication_factor": -1}])["topics"]
        self.assertEqual((made["num_partitions"], made["replication_factor"]), (2, 2))
        self.assertNotEqual(client.delete_topic("t"), 0)
        wanted = {each.name: reference.text(WRITTEN[each.last]) for each in TABLES["Topics"]
                  if each.last and not ONLY_FOR_BROKERS.match(each.last)}
        found = self.until(lambda: isinstance(found := client.describe_topic("t"), dict) and found)
        self.assertEqual({name: found[name] for name in wanted}, wanted)

    def groups_have_the_limits(self):
        """Each limit in the files is 1 above its default."""
        client = self.client()
        limits = {each.name: int(found[1]) + 1 for each in TABLES["Groups"]
                  if (found := re.search(r"\d+ to (\d+)$", each.kind))}
        self.assertGreater(len(limits), 10)
        for name, high in limits.items():
            self.assertEqual(client.alter_setting(GROUP, name, name, str(high))[0], 0, name)
            self.assertNotEqual(client.alter_setting(GROUP, name, name, str(high + 1))[0], 0, name)

    def tokens_are_issued(self):
        token = self.client().ask("CreateDelegationToken", max_lifetime_ms=-1)
        self.assertEqual(token["error_code"], 0)
        self.assertEqual(
            [token[f"{name}_timestamp_ms"] - token["issue_timestamp_ms"]
             for name in ("expiry", "max")],
            [WRITTEN[f"delegation.token.{name}.ms"] for name in ("expiry.time", "max.lifetime")])

        def logs_in():
            with api.Client(self.nodes[2].port, self.timeout_s) as client:
                return client.login_scram(token["token_id"], base64.b64encode(
                    token["hmac"]).decode(), ",tokenauth=true")["error_code"] == 0
        self.until(logs_in)

    def the_listener_is_advertised_by_name(self):
        brokers = self.client().ask("Metadata", topics=[])["brokers"]
        self.assertEqual({each["host"] for each in brokers}, {"localhost"})

    def a_node_describes_its_settings(self):
        node, client = self.nodes[0], self.client()
        name = str(node.report()["node_id"])
        printed = reference.printed(leatd.run(["--check", node.folder / "nats-server.conf"])[1])
        described = client.describe_settings(raw.BROKER, name)
        for each in (*WRITTEN, "broker.rack", "offsets.topic.replication.factor",
                     "sasl.enabled.mechanisms"):
            self.assertEqual(described.get(each), printed[each], each)
        self.assertIsNone(described["delegation.token.secret.key"])
        self.assertEqual(client.alter_setting(raw.BROKER, "", "log.retention.ms", "5000")[0], 0)
        self.until(lambda: client.describe_settings(raw.BROKER, name)["log.retention.ms"] == "5000")

    def a_change_during_a_full_stop_keeps_the_leaders(self):
        """With a new minimum, the controller forgets which replicas may lead."""
        self.assertEqual(self.stored()[IN_SYNC], "1")
        self.client().ask("CreateTopics", timeout_ms=60000, topics=[
            {"name": "spread", "num_partitions": 3, "replication_factor": 1}])
        self.assertEqual(self.nodes[2].stop(), 0)
        for node in self.nodes[:2]:
            node.kill()
        self.configure(self.nodes[0], **{IN_SYNC: 3})
        for node in self.nodes[:2]:
            node.start()
        self.until(lambda: re.search(f"(set|change) the cluster-wide {IN_SYNC}",
                                     "".join(self.nodes[0].lines)))
        self.nodes[2].start()
        self.wait_running()
        self.until(lambda: self.stored()[IN_SYNC] == "3")
        (topic,) = self.client(1).ask("Metadata", topics=[{"name": "spread"}])["topics"]
        self.assertEqual([each["leader_id"] >= 0 for each in topic["partitions"]], [True] * 3)

    def a_changed_file_changes_the_in_sync_minimum(self):
        self.configure(self.nodes[0], **{IN_SYNC: 2})
        self.nodes[0].restart()
        self.wait_running()
        self.until(lambda: self.stored()[IN_SYNC] == "2")
        self.until(lambda: f"default {IN_SYNC}=1" in "".join(self.nodes[1].lines))

    def a_value_set_at_run_time_stays(self):
        self.assertEqual(self.client().alter_setting(raw.BROKER, "", IN_SYNC, "3")[0], 0)
        self.until(lambda: f"{IN_SYNC}=3 overrides" in "".join(self.nodes[0].lines))
        self.until(lambda: self.stored()[IN_SYNC] == "3", self.stored)

    def an_invalid_stored_value_is_replaced(self):
        """An earlier version forwarded such a value, as this request to the controller does."""
        def is_stored(node):
            try:
                with api.Client(node.route_port + 1, self.timeout_s) as client:
                    node.log_in_as_node(client)
                    return client.alter_setting(raw.BROKER, "", IN_SYNC, "two")[0] == 0
            except ConnectionRefusedError:  # the controller is still starting
                return False
        self.until(lambda: any(map(is_stored, self.nodes)))
        self.until(lambda: self.stored().get(IN_SYNC) in ("1", "2"), self.stored)

    def invalid_values_are_refused(self):
        client = self.client()
        self.assertEqual([change for change in (*reference.invalid_changes(), ("no.such", "1"))
                          if client.alter_setting(raw.BROKER, "", *change)[0] == 0], [])
        self.assertEqual(set(self.stored()),
                         {IN_SYNC, f"leat.applied.{IN_SYNC}", "log.retention.ms"})
