"""Starts leatd on free ports with temporary data, waits until it is ready, stops and kills it."""
# SPDX-License-Identifier: Apache-2.0
import fcntl
import importlib
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

BINARY = os.path.abspath(os.environ["LEATD"]) if os.environ.get("LEATD") else ""
SANITIZER = os.environ.get("LEAT_SANITIZE", "")
SLOWER = {"": 1, "address": 4, "thread": 10}.get(SANITIZER, 4)
READY = re.compile(r"\bready in (\d+(?:\.\d+)?) ?(ms|s)\b")
START_TIMEOUT_S = 30 * SLOWER
STOP_TIMEOUT_S = 30 * SLOWER
CLOCK_TICKS = os.sysconf("SC_CLK_TCK")
LINES_SHOWN = 60
# What a server is told that is not to take a fixed port.
QUIET = ("--nats-listen", "none")
# The launcher that applies the system call filter of the service, and the filter.
# In a user namespace, root could not read a checkout in another user's home.
UNSHARE = ["unshare", *(["--map-root-user"] if os.geteuid() else [])]
CONFINE = ([f"{os.environ['LEAT_CONFINE']}/{name}" for name in ("confine", "leat.bpf")]
           if os.environ.get("LEAT_CONFINE") else [])
# The contents of the block "encryption". With LEAT_TEST_ENCRYPTED=1, every server has them.
ENCRYPTION = 'key: "the master key of the tests, long enough"'
# These fail a test even if it goes on to kill the server; ctest looks for "leatd crashed".
FAULT = re.compile(r"\.[ch]:\d+: check failed|(ERROR|WARNING): \w+Sanitizer|: runtime error: ")
FAULT_SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV,
                 signal.SIGSYS)
# Every server is the first node of a founded cluster; see modes/README.md.
IS_FOUNDED = os.environ.get("LEAT_TEST_CLUSTER") == "founded"
BROKER_COUNT = 3 if IS_FOUNDED else 1


class ServerError(Exception):
    """The server did not do what it was told; the text has its last words."""


class Ports:
    """Ports of loopback that are this process' own until it ends. They lie below those that the
    kernel gives to clients; a lock on a byte of a file keeps each from tests that run beside."""

    RANGE = range(10081, 32000)  # Browsers refuse 10080, and no higher port.

    def __init__(self):
        # In a user namespace of its own, every user is root.
        first_uid = int(pathlib.Path("/proc/self/uid_map").read_text(encoding="ascii").split()[1])
        path = pathlib.Path(tempfile.gettempdir()) / f"leat-test-ports-{first_uid + os.getuid()}"
        self.file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        self.taken = set()
        self.random = random.Random()

    def take(self):
        while True:
            port = self.random.choice(self.RANGE)
            if port not in self.taken and self.lock(port) and self.is_free(port):
                self.taken.add(port)
                return port

    def lock(self, port):
        try:
            fcntl.lockf(self.file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except (BlockingIOError, PermissionError):
            return False
        return True

    @staticmethod
    def is_free(port):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                return False
            return True


ports = Ports()


def free_port():
    """A port of loopback that nobody listens on, nor will any other test."""
    return ports.take()


def confined(command):
    """The command, with leatd under the system call filter of the service if the build has it."""
    return [part for word in command for part in ([*CONFINE, word] if word == BINARY else [word])]


def beside():
    """The module imports this one, so it is loaded on first use."""
    return importlib.import_module("lib.intruders.beside")


def spawn(command, folder, has_intruders=False):
    """Starts a server with its output in a pipe. The caller calls settle() when it is ready, and
    release() before it removes the folder."""
    if not has_intruders:
        beside().require_exception(command, folder)
    if IS_FOUNDED and command[0] == BINARY:
        return importlib.import_module("lib.modes.nodes").spawn(command, folder)
    return subprocess.Popen(confined(command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, cwd=folder)


def settle():
    """In a founded cluster, waits until all nodes run and have applied every change."""
    if IS_FOUNDED:
        importlib.import_module("lib.modes.nodes").settle()


def ports_like(port):
    """Returns the port, and in a founded cluster those of the same listener on the other nodes."""
    cluster = IS_FOUNDED and importlib.import_module("lib.modes.nodes").owner_of(port)
    return [port, *(cluster.nodes[node].ports[port] for node in (cluster.peers if cluster else ()))]


def processes_of(server):
    """Returns the server's process, and in a founded cluster those of the other nodes."""
    cluster = IS_FOUNDED and server.process.cluster
    return [server.process, *(peer.process for peer in (cluster.peers.values() if cluster else ()))]


def io_count(process, field):
    """Returns a counter of the process's input and output, such as rchar for the bytes read."""
    text = pathlib.Path(f"/proc/{process.pid}/io").read_text(encoding="ascii")
    return int(dict(line.split(": ") for line in text.splitlines())[field])


def release(folder):
    """In a founded cluster, ends the other nodes and the controllers."""
    if IS_FOUNDED:
        importlib.import_module("lib.modes.nodes").release(folder)


class Server:
    """One leatd: its process, its data folder and what it said in all of its lives."""

    ready_words = READY

    def __init__(self, args=(), config=None, folder=None, memory="128m", cores=None,
                 nats=False, tls=None, listens=True):
        if not BINARY:
            raise ServerError("the environment variable LEATD must name the leatd to test")
        self.folder = pathlib.Path(folder or tempfile.mkdtemp(prefix="leat-test-"))
        self.owns_folder = folder is None
        self.data = self.folder / "data"
        self.log = self.folder / "leatd.log"
        self.port = free_port()
        self.nats_port = free_port() if nats else 0
        self.args = list(args)
        self.config = config
        self.tls = tls  # a folder with server.crt and server.key: every port speaks TLS
        self.listens = listens  # False: the configuration and args say where
        self.encryption = ENCRYPTION if os.environ.get("LEAT_TEST_ENCRYPTED") else ""
        self.memory = memory
        self.placement = os.environ.get("LEAT_TEST_PLACEMENT")  # the setting core_placement
        self.cores = (cores or int(os.environ.get("LEAT_TEST_CORES", "0"))
                      or (3 if self.placement else None))
        self.process = None
        self.reader = None
        self.ready = threading.Event()
        self.ready_line = ""
        self.lines = []
        self.start_s = 0.0
        self.intruders = beside().Intruders(self)

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def command(self):
        listen = f"SSL://{self.address}" if self.tls else self.address
        command = [BINARY, "--data", str(self.data)]
        if self.listens:
            command += ["--listen", listen, "--nats-listen",
                        f"127.0.0.1:{self.nats_port}" if self.nats_port else "none"]
        config = self.folder / "leat.conf"
        text = self.config or "kafka {}\n"  # not empty: a warning
        if self.placement:
            text += f"\ncore_placement: {self.placement}\n"
        if self.encryption:
            text += f"\nencryption {{ {self.encryption} }}\n"
        if self.tls:
            text += (f'tls {{ cert_file: "{self.tls}/server.crt"\n'
                     f'key_file: "{self.tls}/server.key" }}')
        config.write_text(text, encoding="utf-8")
        command += ["--config", str(config)]
        if self.memory:
            command += ["--memory", self.memory]
        if self.cores:
            command += ["--cores", str(self.cores)]
        return command + self.args

    def start(self):
        """Returns when the server said that it is ready; start_s is how long that took."""
        began, command = time.monotonic(), self.intruders.prepare(self.command())
        self.start_process(spawn(command, self.folder, has_intruders=True))
        self.start_s = time.monotonic() - began
        settle()
        self.intruders.start()
        return self

    def start_process(self, process):
        self.ready = threading.Event()
        self.process = process
        process.lines = self.lines  # in a founded cluster, the other nodes add their warnings
        self.reader = threading.Thread(
            target=self._read, args=(self.process, self.ready), daemon=True)
        self.reader.start()
        if not self.ready.wait(START_TIMEOUT_S) or not self.ready_line:
            code = self.process.poll()
            self.kill()
            what = "did not get ready" if code is None else f"ended with {code}"
            raise ServerError(f"leatd {what}:\n{self.tail()}")

    def _read(self, process, ready):
        self.ready_line = ""
        has_fault = False
        with open(self.log, "a", encoding="utf-8") as log:
            for raw in process.stdout:
                line = raw.decode(errors="replace")
                log.write(line)
                log.flush()
                self.lines.append(line)
                # A refused start ends the process with writes queued, and does not free them.
                if ready.is_set() or "LeakSanitizer" not in line:
                    has_fault = has_fault or FAULT.search(line)
                if has_fault:
                    print("leatd crashed:", line, end="", file=sys.stderr, flush=True)
                if self.ready_words.search(line) and not ready.is_set():
                    self.ready_line = line.strip()
                    ready.set()
        ready.set()
        if -process.wait() in FAULT_SIGNALS:
            name = signal.Signals(-process.returncode).name
            print(f"leatd crashed: {name}\n{self.tail()}", file=sys.stderr, flush=True)

    def is_alive(self):
        return self.process is not None and self.process.poll() is None

    def stop(self, number=signal.SIGTERM):
        """Asks it to leave and returns its exit code."""
        if self.process.poll() is None:
            self.process.send_signal(number)
        return self.wait()

    def wait(self, timeout_s=STOP_TIMEOUT_S):
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()
            raise ServerError(f"leatd did not leave in {timeout_s} s:\n{self.tail()}") from None
        self._finish()
        return code

    def kill(self):
        """As the kernel would: no word of warning."""
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        self._finish()

    def _finish(self):
        if self.reader:
            self.reader.join(10)
            self.reader = None
        if self.process:
            self.process.stdout.close()

    def restart(self, kill=False):
        if kill:
            self.kill()
        else:
            code = self.stop()
            if code != 0:
                raise ServerError(f"leatd left with {code}:\n{self.tail()}")
        return self.start()

    def close(self):
        """Ends the process if need be, and removes everything. Fails if an intruder has overheard
        anything."""
        self.kill()
        release(self.folder)
        if self.owns_folder:
            shutil.rmtree(self.folder, ignore_errors=True)
        self.intruders.close()

    def tail(self):
        return "".join(self.lines[-LINES_SHOWN:])

    # --- what the kernel knows about it -----------------------------------------------------------

    def _status_bytes(self, field):
        text = pathlib.Path(f"/proc/{self.process.pid}/status").read_text(encoding="ascii")
        return int(re.search(rf"^{field}:\s+(\d+) kB", text, re.MULTILINE)[1]) * 1024

    def rss_bytes(self):
        return self._status_bytes("VmRSS")

    def anonymous_bytes(self):
        return self._status_bytes("RssAnon")

    def rss_peak_bytes(self):
        return self._status_bytes("VmHWM")

    def cpu_s(self):
        text = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text(encoding="ascii")
        fields = text.rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / CLOCK_TICKS

    def open_files(self):
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))


class NatsServer(Server):
    """`leatd nats-server`, with a configuration that names all its ports."""

    def __init__(self, config):
        super().__init__(listens=False, cores=1, config=config)

    def command(self):
        program, *options = super().command()
        return [program, "nats-server", *("-sd" if word == "--data" else word for word in options)]


def run(arguments, timeout_s=START_TIMEOUT_S, cwd=None):
    """Runs leatd to its end: (exit code, everything it printed)."""
    done = subprocess.run(
        confined([BINARY, *arguments]), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, timeout=timeout_s, check=False, cwd=cwd)
    return done.returncode, done.stdout.decode(errors="replace")
