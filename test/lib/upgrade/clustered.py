"""Packs a JetStream cluster's node as a sample, and restores its controller's metadata."""
# SPDX-License-Identifier: Apache-2.0
import json
from unittest import mock

from lib import controller
from lib import kraft
from lib.upgrade import make


def pack(cluster, name, seen):
    cluster[1].kill()
    state = cluster.controller
    topics = {topic: {"id": topic_id.hex(), "configs": state.configs[kraft.TOPIC, topic]}
              for topic, topic_id in state.topic_ids.items()}
    (make.FOLDER / f"{name}.json").write_text(json.dumps(
        {"directory": state.brokers[1].directories[0].hex(), "topics": topics, "seen": seen},
        indent=1) + "\n", encoding="utf-8")
    make.pack(cluster[1], make.FOLDER / f"{name}.tar.xz")


def restore_metadata(state, sample):
    with state.changed:
        state.on_brokerregistration({
            "broker_id": 1, "cluster_id": controller.CLUSTER_ID, "rack": None, "features": [],
            "incarnation_id": kraft.new_id(), "log_dirs": [bytes.fromhex(sample["directory"])],
            "listeners": [], "previous_broker_epoch": -1})
        state.set_fenced(state.brokers[1], False)
        for name, topic in sample["topics"].items():
            with mock.patch.object(kraft, "new_id", return_value=bytes.fromhex(topic["id"])):
                state.create_topic({
                    "name": name, "num_partitions": 1, "replication_factor": 1, "assignments": [],
                    "configs": [{"name": key, "value": value}
                                for key, value in topic["configs"].items()]}, False)
        state.commit()
