"""Starts leatd with the options, files and signals of nats-server."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import shutil
import tempfile

from lib import case
from lib import leatd
from lib import nats

SLOWER = case.SLOWER
LISTENING = re.compile(r"^\[\d+\] \S+ \S+ \[INF\] Listening for client connections on (\S+):(\d+)$")
MONITORING = re.compile(r"\[INF\] Starting http monitor on (\S+)$")


class Program:
    """A leatd that was started as nats-server."""

    def __init__(self, *arguments, config=None):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-test-"))
        command = [leatd.BINARY, "nats-server", "-a", "127.0.0.1", "-p", "-1", "--cores", "2",
                   "--memory", "64m", *(str(word) for word in arguments)]
        if config is not None:
            self.configure(config)
            command += ["-c", str(self.folder / "nats.conf")]
        self.process = leatd.spawn(command, self.folder)
        self.port = 0
        self.monitoring = ""
        self.said = ""
        self.until("Server is ready")
        leatd.settle()

    def configure(self, text):
        (self.folder / "nats.conf").write_text(text, encoding="utf-8")

    def until(self, words):
        for raw in self.process.stdout:
            line = raw.decode().rstrip("\n")
            self.said += line + "\n"
            found = LISTENING.match(line)
            if found:
                self.port = int(found[2])
            found = MONITORING.search(line)
            if found:
                self.monitoring = found[1]
            if words in line:
                return
        raise AssertionError(f"never said {words!r}:\n{self.said}")

    def client(self, **fields):
        return nats.Client(self.port, 10 * SLOWER, **fields)

    def signal(self, number):
        self.process.send_signal(number)

    def wait(self):
        return self.process.wait(30 * SLOWER)

    def close(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.process.stdout.close()
        leatd.release(self.folder)
        shutil.rmtree(self.folder, ignore_errors=True)
