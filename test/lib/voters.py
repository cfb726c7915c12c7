"""A mock controller for nodes that run their own controllers."""
# SPDX-License-Identifier: Apache-2.0
from lib import controller
from lib import kraft


class Quorum(kraft.Controller):
    """A mock controller that reports its voters, and removes them on request."""
    VERSIONS = {**kraft.Controller.VERSIONS, "DescribeQuorum": (0, 2), "RemoveRaftVoter": (0, 0),
                "SaslHandshake": (1, 1), "SaslAuthenticate": (0, 2),
                "ControllerRegistration": (0, 0), "UnregisterController": (0, 0)}
    voters, behind, reports, has_leader = (), (), 0, True

    def on_saslhandshake(self, _):
        return {"mechanisms": ["PLAIN"]}

    def on_saslauthenticate(self, _):
        return {}

    def on_describequorum(self, _):
        self.reports += 1
        if not self.has_leader:
            return {"error_code": 7}
        return {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{
            "leader_id": controller.NODE_ID, "current_voters": [
                {"replica_id": each, "replica_directory_id": each.to_bytes(16),
                 "last_caught_up_timestamp": 1 if each in self.behind else 10**9}
                for each in self.voters]}]}],
            "nodes": [{"node_id": each, "listeners": [
                {"name": "CONTROLLER", "host": "127.0.0.1", "port": self.port}]}
                for each in self.voters]}

    def on_removeraftvoter(self, request):
        assert request["voter_directory_id"] == request["voter_id"].to_bytes(16), request
        self.voters = kraft.without(self.voters, [request["voter_id"]])
        return {}

    def on_controllerregistration(self, request):
        self.append(controller.record(
            27, "register_controller", 0, controller_id=request["controller_id"],
            incarnation_id=request["incarnation_id"], end_points=request["listeners"],
            features=request["features"]))
        return {}

    def on_unregistercontroller(self, request):
        self.append(controller.record(29, "unregister_controller", 0, **request))
        return {}
