"""Runs the workload of every capability on a cluster member under a simulated controller."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import unittest

from lib import controller
from lib.seams import capabilities
from lib.seams import contexts

NODE_ID = 7
# Bound subjects and continuous queries need a controller that creates topics; cluster/bound.py and
# cluster/failover.py test them.
WORKLOADS = [each for each in capabilities.ALL
             if not isinstance(each, (capabilities.Subjects, capabilities.ContinuousQueries))]


def id_of(name):
    return hashlib.sha256(name.encode()).digest()[:16]


class Controller(controller.Controller):
    """Places every partition on the one broker, and keeps ACLs."""

    def create(self, topic, is_trial):
        name = topic["name"]
        if name in self.taken:
            return 36
        self.taken.add(name)
        self.append(controller.record(2, "topic", 0, name=name, topic_id=id_of(name)))
        for each in topic.get("configs") or ():
            self.append(controller.record(4, "config", 0, resource_type=2, resource_name=name,
                                          name=each["name"], value=each["value"]))
        self.append(controller.record(
            3, "partition", 2, partition_id=0, topic_id=id_of(name), replicas=[NODE_ID],
            isr=[NODE_ID], leader=NODE_ID, leader_epoch=0, partition_epoch=0,
            directories=[bytes(16)]))
        return 0

    def on_createtopics(self, request):
        return {"topics": [{"name": topic["name"], "error_code": self.create(topic, False)}
                           for topic in request["topics"]]}

    def on_deletetopics(self, request):
        ids = [id_of(name) for name in request.get("topic_names") or ()] or [
            id_of(each["name"]) if each["name"] else each["topic_id"] for each in request["topics"]]
        self.taken = {name for name in self.taken if id_of(name) not in ids}
        for topic_id in ids:
            self.append(controller.record(9, "remove_topic", 0, topic_id=topic_id))
        return {"responses": [{"name": ""} for _ in ids]}

    def on_assignreplicastodirs(self, request):
        return {"directories": request["directories"]}

    def on_createacls(self, request):
        for acl in request["creations"]:
            self.append(controller.record(
                18, "access_control_entry", 0, id=id_of(acl["resource_name"]),
                pattern_type=acl.pop("resource_pattern_type"), **acl))
        return {"results": [{} for _ in request["creations"]]}

    on_incrementalalterconfigs = controller.Controller.store_settings

    def on_deleteacls(self, request):
        for each in request["filters"]:
            self.append(controller.record(19, "remove_access_control_entry", 0,
                                          id=id_of(each["resource_name_filter"])))
        return {"filter_results": [{} for _ in request["filters"]]}


class Member(contexts.Server):
    def site(self, user=None, **options):
        return super().site(user, is_member=True, **options)


class MemberTest(contexts.ContextCase):
    server_kind = Member

    def start(self, server, played):
        server.start()
        with server.site() as site:
            site.until(lambda: '"state":"running"' in site.http("GET", "/clusterz"), True)
            for topic in played.taken:
                site.wait_for(topic, True)
        return server

    def test_member(self):
        """The state survives a kill, a start from a metadata snapshot, and a restore."""
        played = Controller()
        self.addCleanup(played.close)
        played.set("min.insync.replicas", 1)
        server = self.server(settings=f"""
            process.roles: broker, node.id: {NODE_ID}, controller.listener.names: CONTROLLER
            controller.quorum.bootstrap.servers: "127.0.0.1:{played.port}"
            listener.security.protocol.map: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"
            transaction.state.log.min.isr: 1""")
        self.each(self.start(server, played), "write", of=WORKLOADS)
        server.kill()
        played.take_snapshot()
        self.each(self.start(server, played), "check", "use", "check", of=WORKLOADS)
        self.restore(server)
        self.each(self.start(server, played), "check", "use", "check", of=WORKLOADS)


if __name__ == "__main__":
    unittest.main()
