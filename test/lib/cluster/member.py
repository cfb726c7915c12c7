"""A leatd that joins a Kafka cluster as a broker."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json

from lib import leatd


class Member(leatd.Server):
    """A server started with a broker.properties file."""

    def __init__(self, controllers, member="fenced", node=7, extra="", folder=None, nats_port=0):
        super().__init__(folder=folder, listens=False)
        self.http_port = leatd.free_port()
        self.config = f"http: 127.0.0.1:{self.http_port}\nmonitoring {{ login: false }}\n"
        self.properties = self.folder / "broker.properties"
        self.write(controllers, member, node, extra)
        self.nats_port = nats_port
        self.args = ["--nats-listen", f"127.0.0.1:{nats_port}" if nats_port else "none",
                     "--kafka-config", str(self.properties)]

    def write(self, controllers, member="fenced", node=7, extra=""):
        self.properties.write_text(
            "process.roles=broker\n"
            f"node.id={node}\n"
            f"controller.quorum.bootstrap.servers={controllers}\n"
            "controller.listener.names=CONTROLLER\n"
            f"listeners=INTERNAL://{self.address}\n"
            f"advertised.listeners=INTERNAL://127.0.0.1:{self.port}\n"
            "inter.broker.listener.name=INTERNAL\n"
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT\n"
            "broker.rack=r7\n"
            "offsets.topic.replication.factor=3\n"
            + (f"leat.cluster.member={member}\n" if member else "") + extra + "\n",
            encoding="utf-8")

    def report(self, query=""):
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=20)
        connection.request("GET", "/clusterz" + query)
        report = json.loads(connection.getresponse().read())
        connection.close()
        return report
