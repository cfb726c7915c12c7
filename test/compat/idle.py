"""Measures the CPU time of one acks=all record, alone and beside idle partitions."""
# SPDX-License-Identifier: Apache-2.0
#
# usage: idle.py [IDLE_PARTITIONS [JAVA_BROKERS]], with the environment of `./dev soak`. Fails if
# the idle partitions raise the CPU time of the leatd brokers by a factor of more than 1.5.
import pathlib
import statistics
import sys
import tempfile
import time

from lib import api
from lib import batch
from lib import case
from lib.compat import nodes

RATIO_MAX = 1.5
ROUNDS = 5
RECORDS = 300        # per round, for each of the three leaders
TOPIC_SIZE = 1000    # partitions per idle topic
SETTLE_S = 600


def cpu_ns(brokers):
    return sum(int(path.read_text(encoding="ascii").split()[0]) for broker in brokers
               for path in pathlib.Path(f"/proc/{broker.process.pid}/task").glob("*/schedstat"))


def write(client, partition):
    data = batch.build([(None, b"x", ())], int(time.time() * 1000))
    answer = client.ask("Produce", 9, acks=-1, timeout_ms=30000, topic_data=[
        {"name": "busy", "partition_data": [{"index": partition, "records": data}]}])
    return answer["responses"][0]["partition_responses"][0]["error_code"]


def cost_us(cluster, leats):
    """The median of several rounds. Each broker leads one partition and follows the other two."""
    clients = [api.Client(broker.port) for broker in cluster.brokers.values()]
    rounds = []
    for _ in range(ROUNDS):
        begun_ns = cpu_ns(leats)
        for partition, client in enumerate(clients):
            for _ in range(RECORDS):
                code = write(client, partition)
                if code:
                    sys.exit(f"idle: a record for partition {partition} got error {code}")
        rounds.append((cpu_ns(leats) - begun_ns) / 1000 / RECORDS / len(clients))
    for client in clients:
        client.close()
    return statistics.median(rounds)


def is_settled(cluster, leats, count):
    """Returns whether all partitions are in sync and every follower has fetched each of them."""
    def is_known(copy):
        if "followers" in copy:
            return all(each["end"] >= 0 and each["in_sync"] for each in copy["followers"])
        return copy["leader_end"] >= 0
    reports = [broker.report("?topics=1") for broker in leats]
    return all(sum(map(is_known, report["copies"])) == count and
               all(len(each["isr"]) == len(cluster.brokers) for each in report["partitions"])
               for report in reports)


def grow(cluster, leats, name, count, total):
    ids = list(cluster.brokers)
    cluster.create_topic(name, [ids[i % 3:] + ids[:i % 3] for i in range(count)], 2)
    case.eventually(lambda: is_settled(cluster, leats, total), SETTLE_S, 1,
                    what=f"idle: the {total} partitions are not in sync after {SETTLE_S} s")


def measure(cluster, leats, idle):
    cluster.controller.start()
    for broker in leats:
        broker.memory = "1g"
    for broker in cluster.brokers.values():
        broker.start()
    case.eventually(
        lambda: sum(not each["fenced"] for each in cluster.report().get("brokers", ())) == 3,
        SETTLE_S, 0.2, what="idle: the brokers have not joined the cluster")
    grow(cluster, leats, "busy", 3, 3)
    alone = cost_us(cluster, leats)
    for have in range(0, idle, TOPIC_SIZE):
        count = min(TOPIC_SIZE, idle - have)
        grow(cluster, leats, f"idle-{have}", count, 3 + have + count)
    return alone, cost_us(cluster, leats)


class Patient(nodes.Cluster):
    """Uses Kafka's default timeouts, since thousands of new partitions keep a broker busy."""
    session_s, lag_ms = 9, 30000


def main():
    idle = int(sys.argv[1]) if len(sys.argv) > 1 else 5000
    leat_count = 3 - (int(sys.argv[2]) if len(sys.argv) > 2 else 0)
    with tempfile.TemporaryDirectory(prefix="leat-idle-") as folder:
        cluster = Patient(folder, leat_count)
        try:
            alone, beside = measure(cluster, list(cluster.brokers.values())[:leat_count], idle)
        finally:
            cluster.close()
    print(f"CPU of {leat_count} leatd for one record: {alone:.0f} us alone, {beside:.0f} us beside "
          f"{idle} idle partitions, ratio {beside / alone:.2f}")
    if beside > RATIO_MAX * alone:
        sys.exit(f"idle: the ratio is above {RATIO_MAX}")


if __name__ == "__main__":
    main()
