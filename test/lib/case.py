"""The test case that has a server of its own, whose words are shown when something fails."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import pathlib
import shutil
import sys
import tempfile
import time
import unittest

from lib import leatd
from lib import pki
from lib import raw

SLOWER = leatd.SLOWER
# A timer that outlasts every timeout of a test, so that it cannot be the cause of a response.
NEVER_MS = 1_800_000
FETCH_WAIT_MS = 100
KCAT = ("kcat", "-X", f"fetch.wait.max.ms={FETCH_WAIT_MS}")
# A new producer of librdkafka can miss its topic in its first request, and then waits a second.
PROMPT_PRODUCER = {"topic.metadata.refresh.interval.ms": 100}
# A setting for tests in which no member has to be part of a group's first generation.
PROMPT_GROUPS = "group.initial.rebalance.delay.ms: 0"
names = itertools.count(1)


def within(check, timeout_s, step_s=0.01):
    """Returns the first true result of check(), or None after the timeout. It is only for the few
    callers to which a timeout is not a failure; all others use eventually()."""
    pause = leatd.threading.Event()
    deadline = time.monotonic() + timeout_s
    while True:
        result = check()
        if result or time.monotonic() >= deadline:
            return result or None
        pause.wait(step_s)


def eventually(check, timeout_s, step_s=0.01, what=None):
    """Returns the first true result of check(), and fails the test after the timeout. `what`
    describes the state for that message: a value, or a function that is called only then."""
    result = within(check, timeout_s, step_s)
    if not result:
        state = what() if callable(what) else what
        raise AssertionError(f"not within {timeout_s} s" + ("" if state is None else f": {state}"))
    return result


def eventually_equal(read, wanted, timeout_s, step_s=0.01):
    """Waits until read() returns `wanted`, and shows the difference after the timeout."""
    if not within(lambda: read() == wanted, timeout_s, step_s):
        unittest.TestCase().assertEqual(read(), wanted)


def connect(address):
    """What every librdkafka client of the tests is told: quiet, and quick to come back. A consumer
    sees the end of a partition, and can close, only when its last fetch has ended."""
    return {"bootstrap.servers": address, "log_level": 0, "reconnect.backoff.ms": 10,
            "reconnect.backoff.max.ms": 100, "fetch.wait.max.ms": FETCH_WAIT_MS}


def has_failed(test):
    """Whether this test, or a part of it, has failed; to be asked in its cleanups."""
    result = test._outcome.result  # pylint: disable=protected-access
    return any(getattr(found, "test_case", found) is test
               for found, _ in (*result.failures, *result.errors))


class ServerCase(unittest.TestCase):
    """One server for the tests of a class; each test uses topics of its own."""

    config = ""
    memory = "128m"
    cores = None
    nats = False
    tls = False  # on every port; authority is the certificate that clients need
    authority = None
    server = None

    @classmethod
    def setUpClass(cls):
        folder = None
        if cls.tls:
            folder = tempfile.mkdtemp(prefix="leat-tls-")
            cls.addClassCleanup(shutil.rmtree, folder)
            authority = pki.Authority(folder)
            authority.sign("server")
            cls.authority = str(authority.certificate)
        cls.serve(cores=cls.cores, nats=cls.nats, tls=folder)

    @classmethod
    def serve(cls, **options):
        """Starts the server of the class."""
        cls.server = leatd.Server(config=cls.config, memory=cls.memory, **options)
        try:
            cls.server.start()
        except BaseException:
            cls.server.close()
            raise

    @classmethod
    def tearDownClass(cls):
        server = cls.server
        try:
            if server.is_alive():
                code = server.stop()
                if code != 0:
                    raise leatd.ServerError(f"leatd left with {code}:\n{server.tail()}")
        finally:
            server.close()

    def setUp(self):
        self.addCleanup(self._after)
        self.server.lines.clear()
        if not self.server.is_alive():
            self.server.start()

    def _after(self):
        if not has_failed(self):
            return
        kept = pathlib.Path.cwd() / f"failed-{self.id()}.log"
        shutil.copyfile(self.server.log, kept)
        words = self.server.tail() or "(nothing)\n"
        alive = "alive" if self.server.is_alive() else f"ended {self.server.process.poll()}"
        print(f"\n--- leatd ({alive}) said, in {kept}:\n{words}---", file=sys.stderr)

    def topic_name(self, stem="t"):
        return f"{stem}-{next(names)}"

    def raw(self, timeout_s=30, client_id="leat-test"):
        client = raw.Client(self.server.port, timeout_s=timeout_s * SLOWER, client_id=client_id)
        self.addCleanup(client.close)
        return client

    def make_topic(self, partitions=1, settings=None, name=None):
        """Makes a topic through the raw client and returns its name."""
        name = name or self.topic_name()
        with raw.Client(self.server.port, timeout_s=30 * SLOWER) as client:
            code, words = client.create_topic(name, partitions, settings)
        self.assertEqual(code, 0, f"creating {name}: {words}")
        return name
