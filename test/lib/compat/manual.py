"""Reads commands from the manual, and runs them on a node as on a machine with Leat's packages."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import pty
import re
import shlex
import shutil
import signal
import subprocess
import threading

from lib import case
from lib import command
from lib import controllers
from lib import founders
from lib import leatd

ROOT = pathlib.Path(__file__).resolve().parents[3]
FENCE = re.compile(r"^```(.*)\n((?s:.*?))^```$", re.MULTILINE)
TIMEOUT_S = 240 * case.SLOWER
# The commands of the manual find nothing else, and in particular no script of Kafka.
PROGRAMS = {"leatd": leatd.BINARY, "leat": command.BINARY,
            "nats": os.environ.get("LEAT_NATS_TOOL"),
            **{name: shutil.which(name)
               for name in ("cat", "cp", "curl", "dpkg-deb", "env", "grep", "mv", "rm", "tar")},
            "chown": shutil.which("true")}


def section(page, heading):
    text = (ROOT / "docs" / page).read_text(encoding="utf-8")
    return re.search(rf"(?ms)^#+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text)[1]


def blocks(page, heading):
    """Returns the lines of each block in a section. Of a console block, these are the commands."""
    return [[line.removeprefix("$ ") for line in text.splitlines()
             if line.startswith("$ ") or not language.startswith("console")]
            for language, text in FENCE.findall(section(page, heading))]


def inline(page, heading, row=None):
    """Returns the commands in the prose of a section, or in the table row that begins so."""
    text = FENCE.sub("", section(page, heading))
    if row:
        text = re.search(rf"(?m)^\| {re.escape(row)} \|.*", text)[0]
    return [span for span in re.findall(r"`([^`]+)`", text)
            if re.match(r"(leat|nats|systemctl|kafka-\S+\.sh) ", span)]


class ControllerService:
    """Runs the command of leat-controller.service, and starts it again whenever it exits."""
    UNIT = (ROOT / "etc/leat-controller.service").read_text(encoding="utf-8")

    def __init__(self, machine):
        self.machine, self.process, self.thread, self.variables = machine, None, None, {}
        self.lock, self.is_stopped = threading.Lock(), threading.Event()

    def run(self):
        line = re.search(r"ExecStart=/usr/bin/leatd (.*)", self.UNIT)[1]
        while not self.is_stopped.wait(2 if self.process else 0):
            with self.lock, open(self.machine.folder / "controller.out", "ab") as log:
                if self.is_stopped.is_set():
                    return
                self.process = subprocess.Popen(
                    [self.machine.program, *self.machine.localize(line).split()], stdout=log,
                    stderr=log, env={**os.environ, **self.variables}, start_new_session=True)
            self.process.wait()

    def start(self):
        if not self.thread:
            self.process, self.variables = None, self.machine.controller_variables()
            self.is_stopped.clear()
            self.thread = threading.Thread(target=self.run, daemon=True)
            self.thread.start()

    def stop(self, number=signal.SIGTERM):
        with self.lock:
            self.is_stopped.set()
            if self.process and self.process.poll() is None:
                os.killpg(self.process.pid, number)
        if self.thread:
            self.thread.join()
            if number == signal.SIGTERM and "LEAT_CONTROLLER_HOST" in self.variables:
                controllers.await_shutdown(self.machine.data / "controller",
                                           int(re.search(r"TimeoutStopSec=(\d+)s", self.UNIT)[1]))
        self.thread = None


class Machine(founders.Node):
    """A node with the services leat and leat-controller. `peers` are the machines n1, n2, ..."""

    def __init__(self, name, peers):
        super().__init__(name)
        self.peers, self.service, self.id = peers, ControllerService(self), None
        self.program = leatd.BINARY
        (self.folder / "bin").mkdir()
        (self.folder / "backup").mkdir()
        for program, path in PROGRAMS.items():
            if path:
                (self.folder / "bin" / program).symlink_to(path)

    def controller_variables(self):
        return controllers.variables() if shutil.which("javac") else {}

    def localize(self, text):
        """Replaces the manual's hosts, ports and paths by those of the test."""
        def address(match):
            number = re.fullmatch(r"(?:n|leat)(\d)", match[1])
            node = self.peers[int(number[1]) - 1] if number else self
            return "127.0.0.1:" + str({"4222": node.nats_port, "6222": node.route_port,
                                       "8222": node.http_port, "9092": node.port}[match[2]])
        text = re.sub(r"--server (n\d)\b", r"--server \1:4222", text)
        text = re.sub(r"\b([\w.]+):(4222|6222|8222|9092)\b", address, text)
        for path, own in (("/var/lib/leat", self.data), ("/srv/backup", self.folder / "backup"),
                          ("/etc/leat/leat.conf", self.folder / "leat.conf")):
            text = text.replace(path, str(own))
        return text

    def install(self, kafka, more=""):
        """Writes the manual's configuration file, with more settings."""
        text = "\n".join(blocks("cluster.md", "Three machines in five minutes")[1])
        text = text.replace("server_name: n1", f"server_name: {self.name}")
        self.config = self.localize(text).replace("kafka { ", f"kafka {{\n{kafka}\n") + f"\n{more}"
        (self.folder / "leat.conf").write_text(self.config, encoding="utf-8")

    def command(self):
        return [shutil.which("env"), "LEAT_CONTROLLER=external", self.program, "--config",
                str(self.folder / "leat.conf"), "--cores", "1", "--memory", "128m", *self.args]

    def systemctl(self, verb, *units):
        if verb in ("stop", "restart"):
            if "leat-controller" in units or "PartOf=leat.service" in self.service.UNIT:
                self.service.stop()  # After= stops it first
            if self.is_alive() and self.stop() != 0:
                raise leatd.ServerError(f"leatd failed to stop:\n{self.tail()}")
        if verb in ("start", "restart"):
            if not self.is_alive():
                self.start()
            self.id = self.report()["node_id"]
            self.service.start()

    def crash(self):
        self.kill()
        self.service.stop(signal.SIGKILL)

    def close(self):
        self.service.stop(signal.SIGKILL)
        super().close()

    def attempt(self, line, **variables):
        """Runs a command at a terminal whose user agrees to everything. Returns command.Done."""
        user, terminal = pty.openpty()
        os.write(user, b"yes\n")
        try:
            done = subprocess.run(
                [shutil.which("sh"), "-c", self.localize(line)], stdin=terminal, stderr=terminal,
                stdout=subprocess.PIPE, text=True, cwd=self.folder, timeout=TIMEOUT_S, check=False,
                env={"PATH": str(self.folder / "bin"), "HOME": str(self.folder), "NO_COLOR": "1",
                     "LEAT_BOOTSTRAP": self.address, "NATS_TIMEOUT": "30s",
                     "NATS_URL": f"127.0.0.1:{self.nats_port}", **variables})
            os.write(terminal, b"\0")  # marks the end, because one read may return only a part
            shown = b""
            while not shown.endswith(b"\0"):
                shown += os.read(user, 65536)
            return command.Done(done.returncode, done.stdout, shown[:-1].decode(errors="replace"))
        finally:
            os.close(user)
            os.close(terminal)

    def run(self, *lines, **variables):
        """Runs lines of the manual, each of which must succeed. Returns the last one's output."""
        done = None
        for line in (each.removeprefix("runuser -u leat -- ") for each in lines):
            words = shlex.split(line, comments=True)
            if words[0] == "systemctl":
                self.systemctl(*words[1:])
            elif "Ctrl-C when it is ready" in line:
                self.args = words[words.index("/etc/leat/leat.conf") + 1:]
                code, self.args = self.start().stop(signal.SIGINT), []
                assert code == 0, self.tail()
            else:
                done = self.attempt(line, **variables)
                assert done.code == 0, f"{self.name}: {line}: {done}"
        return done and done.out
