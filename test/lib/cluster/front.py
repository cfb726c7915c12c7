"""A cluster in place of one server, whose clients use a node that leads nothing."""
# SPDX-License-Identifier: Apache-2.0
#
# lib/jetstream.py uses it if LEAT_TEST_CLUSTER is 1, so that any JetStream test can run this way.
# With the value "distant", the clients use another region than that of the streams.
from lib.cluster import region
from lib.cluster import trio

FRONT = 3
REGISTRY = "__leat_metadata"


class Front:
    """Has the interface of leatd.Server. The front node has no storage, so it gets no replica."""

    def __init__(self, config=""):
        self.cluster = trio.Trio(config=config, jetstream=lambda node: (
            "max_memory_store: 0\nmax_file_store: 0" if node == FRONT else True))

    def __getattr__(self, name):
        return getattr(self.cluster[FRONT], name)

    def start(self):
        self.cluster.start()
        trio.until(lambda: len(self.cluster.partition(REGISTRY).isr) == FRONT, self.cluster.logs)
        self.cluster.lead(1, REGISTRY)
        for node in self.cluster:
            trio.until(lambda node=node: node.fetch("/healthz")[0] == 200, self.cluster.logs)
        return self

    def restart(self, kill=False):
        for node in self.cluster:
            (self.cluster.kill if kill else self.cluster.stop)(node)
        return self.start()

    def tail(self):
        return self.cluster.logs()

    def close(self):
        self.cluster.close()


class Distant:
    """Has the interface of leatd.Server. The clients' region places no stream."""

    def __init__(self, config=""):
        self.near = region.Region("near", config=f'{config}\nserver_tags: ["!jetstream"]')
        self.regions = [self.near, region.Region("far", config=config)]

    def __getattr__(self, name):
        return getattr(self.near.nodes[0], name)

    def start(self):
        region.join(self.regions)
        return self

    def restart(self, kill=False):
        for each in self.regions:
            each.stop(kill)
        return self.start()

    def tail(self):
        return "".join(each.logs() for each in self.regions)

    def close(self):
        for each in self.regions:
            each.close()
