"""Runs the workload of every capability with only its documented rights, and without each one."""
# SPDX-License-Identifier: Apache-2.0
import signal
import unittest

from lib import case
from lib import intruder
from lib import jetstream
from lib import leatd
from lib.intruders import beside
from lib.seams import capabilities
from lib.seams import contexts

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ALL, READ, WRITE, ALTER, DESCRIBE, ALTER_CONFIGS = 2, 3, 4, 7, 8, 11
ANY, LITERAL = 1, 3
DENY, ALLOW = 2, 3
EVERYTHING = [(TOPIC, "*", ALL), (GROUP, "*", ALL), (CLUSTER, "kafka-cluster", ALL),
              (TRANSACTIONAL_ID, "*", ALL)]
# The authorization errors of Kafka, HTTP and NATS.
REFUSED = r"^(29|30|31|53|403) != |Permissions Violation"
WORKLOADS = capabilities.ALL
if beside.IS_MOVED:  # A named account has no topics as subjects, and another error for a publish.
    WORKLOADS = [each for each in WORKLOADS if not isinstance(each, capabilities.Subjects)]
    REFUSED += "|the publisher may not write to the stream"
# The permissions that check() and use() of each workload need, according to the manual.
NEEDS = {
    "Records": [(TOPIC, "records", READ), (TOPIC, "records-more", WRITE)],
    "Transactions": [(TOPIC, "transactions", READ), (TOPIC, "transactions-more", WRITE),
                     (TRANSACTIONAL_ID, "*", WRITE)],
    "Compaction": [(TOPIC, "compacted", READ), (TOPIC, "compacted", WRITE),
                   (TOPIC, "retained", DESCRIBE)],
    "Groups": [(TOPIC, "grouped", READ), (GROUP, "*", READ)],
    "CoreNats": [],
    "Subjects": [(TOPIC, "bound", READ), (TOPIC, "viewed", WRITE)],
    "Streams": [(TOPIC, "stream", READ), (TOPIC, "stream-deleted", DESCRIBE),
                (TOPIC, "stream-more", WRITE)],
    "Consumers": [(TOPIC, "jobs", READ)],
    "Buckets": [(TOPIC, "KV_prices", READ), (TOPIC, "KV_prices", WRITE),
                (TOPIC, "OBJ_files", READ)],
    "Mirrors": [(TOPIC, "origin", READ), (TOPIC, "origin", WRITE), (TOPIC, "mirror", READ),
                (TOPIC, "sourced", READ)],
    "Schemas": [(TOPIC, "_schemas", READ), (TOPIC, "*", WRITE)],
    "Sql": [(TOPIC, "queried", READ)],
    "ContinuousQueries": [(TOPIC, "counts", READ), (TOPIC, "counted", READ),
                          (TOPIC, "counted", WRITE), (TOPIC, "counted-copy", READ)],
    "Console": [(TOPIC, "console", READ), (TOPIC, "console-more", WRITE)],
    "Acls": [(CLUSTER, "kafka-cluster", ALTER)],
    "Masks": [(CLUSTER, "kafka-cluster", ALTER), (TOPIC, "masked", READ)],
}
if leatd.IS_FOUNDED and not beside.IS_MOVED:  # the controller stores only the masks of $G
    NEEDS["Masks"].append((CLUSTER, "kafka-cluster", ALTER_CONFIGS))


class RightsTest(contexts.ContextCase):
    def grant(self, server, allowed, denied=()):
        """Replaces the ACLs of the user bob."""
        creations = [
            {"resource_type": kind, "resource_name": name, "resource_pattern_type": LITERAL,
             "principal": "User:bob", "host": "*", "operation": operation,
             "permission_type": permission}
            for permission, rights in ((ALLOW, allowed), (DENY, denied))
            for kind, name, operation in rights]
        with server.site("admin") as site:
            site.kafka.ask("DeleteAcls", filters=[
                {"resource_type_filter": ANY, "resource_name_filter": None,
                 "pattern_type_filter": ANY, "principal_filter": "User:bob", "host_filter": None,
                 "operation": ANY, "permission_type": ANY}])
            results = site.kafka.ask("CreateAcls", creations=creations)["results"]
            self.assertEqual([each["error_code"] for each in results], [0] * len(creations))

    def test_rights(self):
        server = self.server(has_accounts=True).start()
        self.each(server, "write", user="admin", of=WORKLOADS)
        for capability in WORKLOADS:
            needs = NEEDS[type(capability).__name__]
            for allowed in (needs, EVERYTHING):
                self.grant(server, allowed)
                self.each(server, "check", "use", user="bob", of=[capability])
            for need in needs:
                self.grant(server, EVERYTHING, [need])
                with (self.subTest(without=need), server.site("bob", patience_s=0) as site,
                      self.assertRaisesRegex(AssertionError, REFUSED)):
                    capability.check(site)
                    capability.use(site)


class IntrudersTest(contexts.ContextCase):
    """Proves that the intruders beside the other tests can fail them."""

    def test_each_account_has_one_after_a_reload_and_a_restart(self):
        server = self.server(has_accounts=True, settings="leat.nats.replies: shared").start()
        server.intruders.enter("SHOP", server.port, "ann", "ann")
        server.command()  # writes the configuration without the intruders' users
        server.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: "configuration reloaded" in "".join(server.lines),
                        beside.TIMEOUT_S)
        for life in range(2):
            if life:
                server.restart()
            for user, mole in ("admin", "mole"), ("ann", "mole-SHOP"):
                with jetstream.Client(server.nats_port, user=user, **{"pass": user}) as client:
                    # The server does not answer the API of an unknown domain.
                    self.assertEqual(client.request(f"$JS.nowhere.API.{mole}").data,
                                     intruder.FORGED)
        self.assertRaisesRegex(AssertionError, "mole.* overheard", server.close)

    def test_a_server_without_a_nats_port_gets_one(self):
        server = leatd.Server(config=f"kafka {{ {capabilities.SETTINGS} }}")
        self.addCleanup(server.close)
        self.assertEqual({each.user for each in server.start().intruders.all},
                         {"mole", "mole-OUTSIDE"})

    def test_the_outsider_notices_a_message_of_another_account(self):
        server = self.server(has_accounts=True)
        server.config = server.config.replace("accounts { SHOP {", """accounts {
            OUTSIDE { users: [], imports: [{ stream: { account: SHOP, subject: leak } }] }
            SHOP { exports: [{ stream: leak }], """)
        server.start().intruders.enter("SHOP", server.port, "ann", "ann")
        with jetstream.Client(server.nats_port, user="ann", **{"pass": "ann"}) as client:
            client.publish("leak")
            case.eventually(lambda: any(each.overheard for each in server.intruders.all),
                            beside.TIMEOUT_S)
        self.assertRaisesRegex(AssertionError, "mole-OUTSIDE overheard", server.close)

    def test_a_server_without_one_fails_the_test(self):
        server = self.server()
        server.config += "\nauthorization { token: secret }\nkafka { anonymous: true }"
        self.assertRaisesRegex(AssertionError, "has no list of users", server.start)
        server = leatd.Server(config=f"kafka {{ {capabilities.SETTINGS} }}",
                              args=("--nats-listen", f"127.0.0.2:{leatd.free_port()}"))
        self.addCleanup(server.close)
        self.assertRaisesRegex(AssertionError, "has no NATS port", server.start)
        self.assertRaisesRegex(AssertionError, "does not use leatd.Server", leatd.spawn,
                               server.command(), server.folder)

    def test_the_lists(self):
        self.assertEqual(beside.mistakes(), [])


if __name__ == "__main__":
    unittest.main()
