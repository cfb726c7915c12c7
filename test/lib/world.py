"""Creates the topics, groups and transactions that the requests of lib/rights.py name."""
# SPDX-License-Identifier: Apache-2.0
import functools
import itertools
import time

from lib import batch
from lib import rights

numbers = itertools.count(1)


def codes(answer):
    """Returns all error codes in a response, at any depth."""
    if isinstance(answer, list):
        return set().union(*map(codes, answer))
    if not isinstance(answer, dict):
        return set()
    return {value for name, value in answer.items()
            if name.endswith("error_code")} | codes(list(answer.values()))


class World:
    """The resources that requests name. admin creates each on first use, for one row only."""

    def __init__(self, admin):
        self.admin, self.number = admin, next(numbers)
        self.missing, self.txn = f"missing-{self.number}", f"txn-{self.number}"
        self.owner = "User:admin"

    @functools.cached_property
    def topic(self):
        name = f"topic-{self.number}"
        bound = {"name": "nats.subjects", "value": f"{name}.bound.>"}
        answer = self.admin.ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1,
             "configs": [bound]}])
        self.topic_id = answer["topics"][0]["topic_id"]
        return name

    @functools.cached_property
    def topic_id(self):
        return self.topic and self.topic_id

    @functools.cached_property
    def group(self):
        """A classic group with a committed offset."""
        name = f"group-{self.number}"
        self.admin.ask("OffsetCommit", 9, group_id=name, topics=[
            {"name": self.topic, "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        return name

    def join(self, api_name, name, **fields):
        answer = self.admin.ask(api_name, group_id=name, member_id="m",
                                subscribed_topic_names=[self.topic], **fields)
        if answer["error_code"]:
            raise AssertionError(answer)
        return name

    @functools.cached_property
    def consumers(self):
        return self.join("ConsumerGroupHeartbeat", f"consumers-{self.number}",
                         rebalance_timeout_ms=1000, topic_partitions=[])

    @functools.cached_property
    def sharers(self):
        return self.join("ShareGroupHeartbeat", f"sharers-{self.number}")

    @functools.cached_property
    def streamers(self):
        name = f"streamers-{self.number}"
        answer = self.admin.ask("StreamsGroupHeartbeat", group_id=name, member_id="m",
                                **rights.streams_join(self))
        if answer["error_code"]:
            raise AssertionError(answer)
        return name

    @functools.cached_property
    def left(self):
        """A share group without members."""
        name = self.join("ShareGroupHeartbeat", f"left-{self.number}")
        return self.join("ShareGroupHeartbeat", name, member_epoch=-1)

    @functools.cached_property
    def producer(self):
        """(id, epoch) of the transactional id."""
        answer = self.admin.ask("InitProducerId", transactional_id=self.txn,
                                transaction_timeout_ms=60000)
        return answer["producer_id"], answer["producer_epoch"]

    @functools.cached_property
    def token(self):
        return self.admin.ask("CreateDelegationToken")["token_id"]

    @staticmethod
    def records(**fields):
        return batch.build([(b"k", b"v")], int(time.time() * 1000), **fields)
