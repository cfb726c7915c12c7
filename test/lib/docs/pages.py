"""A test case that follows pages of the manual, and the programs that they call."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import shlex
import shutil
import sys
import tempfile
import unittest

from lib import case
from lib import leatd
from lib.docs import runner

ROOT = pathlib.Path(__file__).resolve().parents[3]
# ./dev docs-test sets these: the directories of nats and nats-server, and of the two sets of jars.
NATS_TOOLS = os.environ.get("LEAT_NATS_TOOLS")
KAFKA_JARS = os.environ.get("KAFKA_JARS")

KAFKA_SCRIPTS = {"kafka-server-start.sh": "kafka.Kafka",
                 "kafka-storage.sh": "kafka.tools.StorageTool",
                 "connect-mirror-maker.sh": "org.apache.kafka.connect.mirror.MirrorMaker",
                 "connect-distributed.sh": "org.apache.kafka.connect.cli.ConnectDistributed"}
# The suite does not run `npm install`; it provides the modules of its own lock files.
NODE_MODULES = ("kafka/js/node_modules/kafkajs", "nats/js/node_modules/@nats-io")


def install_programs(folder):
    """Provides the programs that the pages expect, and returns the environment that finds them."""
    programs = {"leatd": leatd.confined([leatd.BINARY]),
                "leat": [os.path.abspath(os.environ["LEAT"])]}
    if leatd.IS_FOUNDED:  # the page's network namespace needs a JVM of its own
        kept = ("LEATD", "LEAT_KAFKA_JARS", "LEAT_STARTS", "LEAT_TEMPLATES", "PYTHONPATH")
        programs["leatd"] = ["env", *(f"{name}={os.environ.get(name, '')}" for name in kept),
                             f"TMPDIR={folder}", sys.executable, f"{ROOT}/test/modes/serve.py"]
    if NATS_TOOLS:
        programs |= {name: [f"{NATS_TOOLS}/{name}"] for name in ("nats", "nats-server")}
        programs |= {name: ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{KAFKA_JARS}/*", main]
                     for name, main in KAFKA_SCRIPTS.items()}
    programs["python3"] = [sys.executable]
    for name in ("bin", "node_modules"):
        (folder / name).mkdir()
    for name, command in programs.items():
        (folder / "bin" / name).write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        (folder / "bin" / name).chmod(0o755)
    for module in () if NATS_TOOLS else NODE_MODULES:
        (folder / "node_modules" / os.path.basename(module)).symlink_to(ROOT / "test" / module)
    inherited = {name: value for name, value in os.environ.items()
                 if not name.startswith(("LEAT", "KAFKA_", "NATS_", "PYTHONPATH"))}
    return inherited | {"PATH": f"{folder}/bin:{os.environ['PATH']}",
                        "XDG_CONFIG_HOME": str(folder / "config"),
                        "GOENV": os.environ.get("GOENV", os.path.expanduser("~/.config/go/env"))}


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp("-leat-docs"))
        self.addCleanup(case.eventually, self.is_removed, 30)

    def is_removed(self):
        """A server that has just been killed may still complete the creation of a file."""
        shutil.rmtree(self.folder, ignore_errors=True)
        return not self.folder.exists()

    def follow(self, *pages, **variables):
        """Follows the pages in one shell, so that each can use the servers of the one before.
        "PAGE#HEADING" stands for one section."""
        session = runner.Session(self.folder, install_programs(self.folder) | variables)
        self.addCleanup(session.close)
        for page in pages:
            name, _, heading = str(page).partition("#")
            for line in session.follow(ROOT / "docs" / name, bool(NATS_TOOLS), heading):
                print("not run:", line)
