"""Waits until all nodes report the same live brokers, replicas and voters."""
# SPDX-License-Identifier: Apache-2.0
from lib import case
from lib.cluster import trio

SETTINGS = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 1}


def wait_settled(nodes, dead_id=None):
    """Waits until each node knows that exactly the replicas and the voter of dead_id are gone."""
    def is_settled(report):
        return ({each["id"] for each in report["brokers"] if each["fenced"]} == {dead_id} - {None}
                and all(set(each["isr"]) - {dead_id} == set(each["replicas"]) - {dead_id}
                        and each["leader"] != dead_id for each in report["partitions"])
                and [each["current"] for each in report.get("voters", ())].count(False)
                == ("voters" in report and dead_id is not None))
    for node in nodes:
        case.eventually(lambda node=node: is_settled(node.report("?topics=1")), 4 * trio.WAIT_S,
                        0.1, lambda node=node: node.report("?topics=1"))
