"""Fetches the other servers and the clients that the chosen rows need, and lists their versions."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import pathlib
from collections.abc import Collection

import corezero
import edge
import engines
import flood
import gateways
import kafka
import nats
import natsbench
import natscluster
import results
import steady

NATS_TOOL = {*natsbench.ROWS, *natscluster.ROWS, *corezero.ROWS, *edge.ROWS, *gateways.ROWS}
GO_CLIENT = {*steady.ROWS, *flood.FRANZ_ROWS}


def fetch(arguments: argparse.Namespace, names: list[str], kafka_rows: Collection[str]) -> bool:
    """Returns false if a program is missing. The run inside the namespace has no network."""
    build, chosen = arguments.build, set(names)
    if arguments.inside:
        return True
    if arguments.fetch_nats_server and not nats.peer_path(build):
        nats.fetch_peer(build)
    steps = (({*kafka_rows, "kstreams-queries"}, kafka.fetch_peer),
             (NATS_TOOL, natsbench.fetch_tools), ({"streaming-queries"}, engines.fetch_flink),
             (GO_CLIENT, steady.build_client), (edge.MQTT_ROWS, edge.has_mosquitto))
    return all(step(build) for rows, step in steps if chosen.intersection(rows))


def versions(build: pathlib.Path, names: list[str], kafka_rows: Collection[str]) -> list[str]:
    """Returns the versions of the peers and tools that the rows use."""
    found, chosen = [], set(names)
    peer = nats.peer_path(build)
    if chosen & {*kafka_rows, "streaming-queries", "kstreams-queries"}:
        java = results.output("java", "--version").partition("\n")[0]
        found += [f"Kafka {kafka.VERSION}", " ".join(java.split()[:2])]
    if "streaming-queries" in names:
        found.append(f"Flink {engines.FLINK_VERSION}")
    if peer and any(name.startswith(("nats", "jetstream", "replicated", "edge", "gateway",
                                     "access-nats")) for name in names):
        found.append(results.output(peer, "--version").replace(": v", " "))
    if chosen & NATS_TOOL:
        found.append("nats " + results.output(natsbench.tool_path(build), "--version").lstrip("v"))
    if chosen.intersection(edge.MQTT_ROWS):
        found.append(edge.mosquitto_version())
    if chosen & GO_CLIENT:
        found.append(steady.client_version())
    if "flood-rdkafka" in names:
        found.append(flood.rdkafka_version())
    return found
