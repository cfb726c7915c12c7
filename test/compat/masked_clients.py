"""Kafka's Java consumer and nats.go read masked records at the offsets of the clear ones."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import unittest

import confluent_kafka

from lib import case
from lib import masked

JAVA = ("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp",
        os.environ["KAFKA_JARS"] + "/*")
NATS = os.environ["LEAT_NATS_TOOLS"] + "/nats"
CLEAR = json.dumps({"card": "4111111111111111"})
MASKED = json.dumps({"card": "****1111"})
WAIT_S = 120 * case.SLOWER


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S, check=False,
                          stdin=subprocess.DEVNULL)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


class ClientsTest(masked.MaskedCase):
    def java_read(self, user, count):
        settings = self.folder / user
        settings.write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
            "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user}" password="{user}";\n')
        lines = run(*JAVA, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server",
                    self.kafka, "--command-config", str(settings), "--topic", "pay", "--group",
                    user, "--from-beginning", "--isolation-level", "read_committed",
                    "--max-messages", str(count), "--formatter-property", "print.offset=true",
                    "--formatter-property", "print.timestamp=true").splitlines()
        return [line for line in lines if "Offset:" in line]

    def test_java(self):
        """Each codec has an aborted transaction, and a committed one with an unparsable record."""
        self.leat("topic", "create", "pay", "--partitions", "1")
        self.leat("acl", "allow", "ana", "read", "group:ana")
        self.mask("pay", "card=last:4")
        for codec in "none", "gzip", "snappy", "lz4", "zstd":
            producer = confluent_kafka.Producer(case.connect(self.kafka) | self.login("admin") | {
                "transactional.id": codec, "compression.type": codec, "linger.ms": 1000})
            producer.init_transactions(WAIT_S)
            producer.list_topics("pay", WAIT_S)
            for end in producer.abort_transaction, producer.commit_transaction:
                producer.begin_transaction()
                for value in [CLEAR] * 9 + ["not JSON"]:
                    producer.produce("pay", value, partition=0)
                self.assertEqual(producer.flush(WAIT_S), 0)
                end(WAIT_S)
        expected = [line.replace(CLEAR, MASKED) for line in self.java_read("admin", 50)
                    if CLEAR in line]
        self.assertEqual(len(expected), 45)
        self.assertEqual(self.java_read("ana", 45), expected)

    def nats_tool(self, user, *args):
        return run(NATS, "--no-context", "--server", self.nats, "--user", user, "--password", user,
                   "--timeout", f"{WAIT_S}s", *args)

    def test_nats_go(self):
        self.nats_tool("admin", "stream", "add", "PAY", "--subjects", "pay.*", "--defaults")
        for value in CLEAR, "not JSON", CLEAR:
            self.nats_tool("admin", "pub", "--jetstream", "pay.eu", value)
        self.leat("acl", "allow", "ana", "read", "group:*")
        self.leat("acl", "allow", "ana", "describe", "cluster:")
        self.mask("PAY", "card=last:4")
        for user, expected in (("admin", [("1", CLEAR), ("2", "not JSON"), ("3", CLEAR)]),
                               ("ana", [("1", MASKED), ("3", MASKED)])):
            self.nats_tool(user, "consumer", "add", "PAY", user, "--pull", "--defaults")
            said = self.nats_tool(user, "consumer", "next", "PAY", user, "--count",
                                  str(len(expected)))
            self.assertEqual(re.findall(r"str seq: (\d+).*\n\n(.+)", said), expected)


if __name__ == "__main__":
    unittest.main()
