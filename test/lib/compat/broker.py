"""Starts a broker of Apache Kafka, and packs its data directory as a sample."""
# SPDX-License-Identifier: Apache-2.0
import socket
import subprocess

from lib import case
from lib import flex

FIND_COORDINATOR = 10

SETTINGS = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
log.dirs={data}
offsets.topic.replication.factor=1
offsets.topic.num.partitions=4
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=4
log.retention.ms=-1
log.cleaner.backoff.ms=100
log.retention.check.interval.ms=500
"""


def free_port():
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        return sock.getsockname()[1]


def is_up(port):
    try:
        with flex.Client(port) as client:
            return client.api_versions() is not None
    except OSError:
        return False


def start(jars, folder, more=""):
    data, port = folder / "data", free_port()
    file = folder / "server.properties"
    file.write_text(SETTINGS.format(port=port, controller=free_port(), data=data) + more,
                    encoding="utf-8")
    java = ["java", "-cp", f"{jars}/*"]
    subprocess.run([*java, "kafka.tools.StorageTool", "format", "--cluster-id",
                    "4L6g3nShT-eMCtK--X86sw", "--config", file, "--ignore-formatted"],
                   cwd=folder, check=True)
    # The broker's process; the caller must stop it.
    process = subprocess.Popen([*java, "kafka.Kafka", file], cwd=folder,  # pylint: disable=R1732
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    assert case.eventually(lambda: is_up(port), 120), "Kafka did not start"
    return process, port


def pack(folder, target):
    subprocess.run(["tar", "--sparse", "--sort=name", "--owner=0", "--group=0",
                    "--numeric-owner", "--exclude=*index", "--exclude=*.snapshot",
                    "-C", folder, "-cJf", target, "data"], check=True)
