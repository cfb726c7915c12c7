"""A raw member of a consumer group with the protocol of KIP-848."""
# SPDX-License-Identifier: Apache-2.0
from lib import case

COORDINATOR_LOAD_IN_PROGRESS, ILLEGAL_GENERATION, UNKNOWN_MEMBER = 14, 22, 25
REBALANCE_IN_PROGRESS, INVALID_REQUEST, NON_EMPTY_GROUP, GROUP_NOT_FOUND = 27, 42, 68, 69
MEMBER_ID_REQUIRED, GROUP_FULL, FENCED_INSTANCE = 79, 81, 82
DEADLINE_S = 30 * case.SLOWER


class Member:
    """A client that follows the coordinator's assignments."""

    def __init__(self, client, group, name, topics, **options):
        self.client, self.group, self.name = client, group, name
        self.topics, self.options = topics, options
        self.epoch, self.owned, self.pending = 0, {}, None

    def join(self):
        answer = self.client.heartbeat(self.group, self.name, 0, topics=self.topics, owned={},
                                       rebalance_ms=30000, **self.options)
        return self.take(answer)

    def beat(self):
        """Says what it holds when that has changed, as clients do."""
        owned, self.pending = self.pending, None
        return self.take(self.client.heartbeat(self.group, self.name, self.epoch, owned=owned,
                                               instance=self.options.get("instance")))

    def leave(self, epoch=-1):
        return self.client.heartbeat(self.group, self.name, epoch,
                                     instance=self.options.get("instance"))

    def take(self, answer):
        if answer["code"] == 0:
            self.epoch = answer["epoch"]
            if answer["assignment"] is not None and answer["assignment"] != self.owned:
                self.owned = self.pending = answer["assignment"]
        return answer

    def count(self):
        return sum(len(partitions) for partitions in self.owned.values())
