"""Kafka's tools with TLS, a SCRAM login, ACLs and JSON records of 1 KiB, on one node."""
# SPDX-License-Identifier: Apache-2.0
#
# Both servers get the same Kafka settings. The setup and the checks of offsets use a plaintext
# listener, whose anonymous user is a super user.
import functools
import json
import pathlib
import random
from typing import Any

import kafka

import floors
import perf
import tls

RECORD_BYTES, PAYLOAD_COUNT, PARTITIONS, GROUP_COUNT = 1024, 10_000, 8, 3
BATCH_BYTES = 128 << 10
USER, PASSWORD = "bench", "bench-password"
SERVER = """listeners=PLAINTEXT://127.0.0.1:{plain},SASL_SSL://127.0.0.1:{secure}{controller}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config={module} required;
ssl.keystore.type=PEM
ssl.keystore.location={folder}/keystore.pem
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""
CLIENT = """security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config={module} required username="{user}" password="{password}";
ssl.truststore.type=PEM
ssl.truststore.location={folder}/cert.pem
"""
MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"


def write_payloads(path: pathlib.Path) -> None:
    """Writes orders whose ids and amounts are random, and whose other fields repeat."""
    generator = random.Random(1)
    words = [generator.randbytes(generator.randrange(2, 5)).hex() for _ in range(500)]
    with open(path, "w", encoding="ascii") as out:
        for number in range(PAYLOAD_COUNT):
            order = {"id": generator.randbytes(16).hex(), "time": 1_800_000_000_000 + number,
                     "items": [{"product": generator.choice(words), "currency": "EUR",
                                "quantity": generator.randrange(1, 9),
                                "price": generator.randrange(10**5) / 100} for _ in range(8)],
                     "note": ""}
            room = RECORD_BYTES - len(json.dumps(order))
            order["note"] = " ".join(generator.choices(words, k=room // 4))[:room]
            print(json.dumps(order), file=out)


def start(bench: Any, side: str) -> perf.Brokers:
    folder = bench.folder
    tls.make_certificate(folder)
    (folder / "keystore.pem").write_text(
        (folder / "key.pem").read_text() + (folder / "cert.pem").read_text())
    (folder / "client.properties").write_text(
        CLIENT.format(module=MODULE, user=USER, password=PASSWORD, folder=folder))
    write_payloads(folder / "payloads.json")
    settings = functools.partial(SERVER.format, plain=bench.port, secure=bench.link_port,
                                 module=MODULE, folder=folder)
    if side == "leatd":
        file = folder / "leatd.properties"
        file.write_text(f"{settings(controller='')}log.dirs={bench.fresh_data()}\n")
        server, _ = bench.start([bench.leatd_path, "--kafka-config", file], pinned=False)
    else:
        server, _ = kafka.kafka(
            bench, settings(controller=f",CONTROLLER://127.0.0.1:{bench.nats_port}"))
    brokers = perf.Brokers(bench, side, [server], [bench.port])
    brokers.run(f"{perf.TOOLS}.ConfigCommand",
                f"--alter --entity-type users --entity-name {USER} "
                f"--add-config SCRAM-SHA-256=[password={PASSWORD}]")
    brokers.run(f"{perf.TOOLS}.AclCommand", f"--add --allow-principal User:{USER} --producer "
                "--consumer --topic json- --group bench- --resource-pattern-type prefixed")
    brokers.connection = (f"--bootstrap-server 127.0.0.1:{bench.link_port} "
                          f"--command-config {folder}/client.properties")
    brokers.payload, brokers.record_bytes = f"--payload-file {folder}/payloads.json", RECORD_BYTES
    return brokers


class Secured(perf.Perf):
    """Produces with each codec in batches of 128 KiB, and consumes the uncompressed records."""

    def loads(self, bench: Any, side: str) -> dict[str, perf.Load]:
        count = self.scaled(bench)
        brokers = start(bench, side)
        loads, primes = {}, {}
        for codec in ("none", "lz4", "zstd"):
            part = "produce" if codec == "none" else f"produce, {codec}"
            brokers.create(f"json-{codec}", PARTITIONS)
            produce = functools.partial(brokers.produce, f"json-{codec}", PARTITIONS, count)
            loads[part] = functools.partial(
                produce, f"compression.type={codec} batch.size={BATCH_BYTES} linger.ms=5")
            primes[part] = functools.partial(
                produce, f"compression.type={codec} max.request.size=16384")
        # The consumers have their own topic. Otherwise a round's producer would pay for the replay
        # of the round before, after which Leat writes through the page cache for a minute.
        groups = f"{GROUP_COUNT} groups"
        if bench.has_part("consume") or bench.has_part(groups):
            brokers.create("json-read", PARTITIONS)
            brokers.produce("json-read", PARTITIONS, count, f"batch.size={BATCH_BYTES} linger.ms=5")
        consume = functools.partial(brokers.consume, "json-read", count)
        loads["consume"] = consume
        loads[groups] = functools.partial(consume, group_count=GROUP_COUNT)
        primes["consume"] = functools.partial(consume, "--fetch-size 16384")
        return brokers.warmed(loads, primes)

    def floor_s_gb(self, bench: Any, part: str) -> float:
        is_produce = part.startswith("produce")
        return floors.aes_s_gb() + (floors.produce_s_gb(bench, BATCH_BYTES) if is_produce
                                    else floors.fetch_s_gb(bench))


ROWS = {"perf-secured": ("Kafka's tools, TLS, SCRAM and ACLs, 1 KiB JSON", Secured(False, 500_000))}
