"""Puts intruders beside each server with ACLs that a test starts (test/intruders/README.md)."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import importlib
import itertools
import os
import pathlib
import re
import signal
import sys
import threading
import unittest

from lib import case
from lib import intruder
from lib import leatd
from lib.intruders import rewrite

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "intruders"
LISTS = EXCEPTIONS, SHARED, UNREACHABLE = [
    FOLDER / f"{name}.txt" for name in ("exceptions", "shared", "unreachable")]
IS_MOVED = bool(os.environ.get("LEAT_TEST_ACCOUNT"))
RECORD = os.environ.get("LEAT_INTRUDERS", os.devnull)
TIMEOUT_S = 60 * leatd.SLOWER
AUTHORIZER = re.compile(r"authorizer[._]class[._]name", re.IGNORECASE)
NATS_PORT = re.compile(r"\bNATS on (?:127\.0\.0\.1|0\.0\.0\.0):(\d+)")
KAFKA_PORT = re.compile(r"\bKafka on 127\.0\.0\.1:(\d+)")


def lists():
    """Most scripts have no server with ACLs, and so need not load the module."""
    return importlib.import_module("lib.modes.lists")


def running_test():
    """Returns SCRIPT:Class.test, or SCRIPT:Class in setUpClass, or None in a program that is no
    test. Other threads start servers for the test of the main thread."""
    frame = sys._current_frames()[threading.main_thread().ident]  # pylint: disable=W0212
    while frame:
        is_suite = frame.f_globals.get("__name__") == "unittest.suite"
        test = is_suite and frame.f_locals.get("test")
        if isinstance(test, unittest.TestCase):
            script = os.path.realpath(sys.modules[type(test).__module__].__file__)
            name = f"{os.path.relpath(script, FOLDER.parent)}:{type(test).__name__}"
            is_class = frame.f_code.co_name == "_handleClassSetUp"
            return name if is_class else f"{name}.{vars(test)['_testMethodName']}"
        frame = frame.f_back
    return None


def is_listed(path, test):
    return bool(lists().find(lists().read(path), test))


def mistakes():
    """Returns the entries of the lists that have no reason or name no test."""
    def exists(entry):
        script, _, test = entry.partition(":")
        name, _, method = test.partition(".")
        path = FOLDER.parent / script
        return path.is_file() and (not name or name in lists().classes_of(path)) and (
            not method or method in lists().tests_of(path, name))
    return [entry for path in LISTS for entry, reason in lists().read(path).items()
            if not reason or not exists(entry)]


def read(path):
    return path.read_text(encoding="utf-8", errors="surrogateescape")


def needing_test(command, folder):
    """Returns the name of the running test if the command starts a server that needs intruders."""
    files = [pathlib.Path(folder, word) for word in map(str, command)
             if word.endswith((".conf", ".properties"))]
    texts = [*map(str, command), *os.environ,
             *(read(path) for path in files if os.path.isfile(path) and os.access(path, os.R_OK))]
    if not any(map(AUTHORIZER.search, texts)) or os.environ.get("LEAT_TEST_ACLS"):
        return None
    test = running_test()
    if test and is_listed(EXCEPTIONS, test):
        record(test, "none: it is an exception")
        return None
    if test and os.path.abspath(os.environ["LEATD"]) != leatd.BINARY:
        record(test, "none: an earlier release has no private replies")
        return None
    return test


def record(test, outcome):
    with open(RECORD, "a", encoding="utf-8") as file:
        print(test, outcome, file=file)


def require_listed(test, problem):
    if not is_listed(UNREACHABLE, test):
        raise AssertionError(f"{test} starts a server with ACLs that no intruder can reach, "
                             f"because {problem}; see test/intruders/README.md")
    record(test, f"none: {problem}")


def require_exception(command, folder):
    """For the servers that do not use leatd.Server."""
    if test := needing_test(command, folder):
        require_listed(test, "it does not use leatd.Server")


def give_acl(account, port, admin, password):
    """Waits until the account can have ACLs, by creating one about a topic that does not exist.
    admin is a super user of the account, and logs in with PLAIN."""
    api, raw = (importlib.import_module(f"lib.{name}") for name in ("api", "raw"))

    def create():
        # A cluster node closes the connection until it has loaded the registry.
        with (contextlib.suppress(raw.Closed, ConnectionError),
              contextlib.closing(api.Client(port, timeout_s=TIMEOUT_S)) as client):
            assert client.login(admin, password)["error_code"] == 0
            (result,) = client.ask("CreateAcls", creations=[{
                "resource_type": 2, "resource_name": "unused", "resource_pattern_type": 3,
                "principal": f"User:{rewrite.user_of(account)}", "host": "*", "operation": 8,
                "permission_type": 3}])["results"]
            return result["error_code"] == 0
        return False
    case.eventually(create, TIMEOUT_S, 0.1, f"{admin} cannot create an ACL")
    leatd.settle()


class Intruders:
    """The intruders of one leatd.Server, in all of its lives."""

    def __init__(self, server):
        self.server = server
        self.accounts = []  # the accounts that the test has entered
        self.test = self.file = None
        self.port = 0  # of a NATS listener that only the intruders use
        self.all = []

    def prepare(self, command):
        """Runs before each start, and returns the command for it."""
        self.test = needing_test(command, self.server.folder)
        names = [name for option, name in itertools.pairwise(command)
                 if option in ("--config", "-c")]
        self.file = self.server.folder / names[-1] if self.test and names else None
        if not self.file or not self.file.is_file():
            self.file = None
        elif not is_listed(UNREACHABLE, self.test):
            port = self.port or leatd.free_port()
            extended = rewrite.with_port(command, read(self.file), port)
            command, self.port = (extended, port) if extended else (command, 0)
        self.add_users()
        return command

    def add_users(self):
        if not self.file or not self.file.is_file():
            return
        text = original = read(self.file)
        if not is_listed(UNREACHABLE, self.test):
            text = rewrite.with_logins(text, is_added=bool(self.port))
        text = rewrite.with_users(rewrite.with_moved_users(text) if IS_MOVED else text)
        if text != original:
            self.file.write_text(text, encoding="utf-8", errors="surrogateescape")

    def start(self):
        """Runs when the server is ready."""
        if not self.test:
            return
        process, send_signal = self.server.process, self.server.process.send_signal

        def keep_users(number):
            if number == signal.SIGHUP:  # the test may have written the file again
                self.add_users()
            send_signal(number)
        process.send_signal = keep_users
        default = () if is_listed(SHARED, self.test) else (None,)
        for account in *default, rewrite.OUTSIDE, *self.accounts:
            self.log_in(account)
        if IS_MOVED:
            port = int(KAFKA_PORT.search(self.server.ready_line)[1])
            self.enter(rewrite.MOVED, port, rewrite.KEEPER, rewrite.KEEPER)

    def enter(self, account, *admin):
        """Adds an intruder in a named account, also for later starts. admin has the Kafka port,
        the user and the password for give_acl()."""
        if self.test and account not in self.accounts and not is_listed(SHARED, self.test):
            if admin:
                give_acl(account, *admin)
            self.accounts.append(account)
            self.log_in(account)

    def log_in(self, account):
        found = NATS_PORT.search(self.server.ready_line)
        if not found:
            require_listed(self.test, "it has no NATS port on 127.0.0.1")
        elif not self.file or rewrite.entry_of(account) not in read(self.file):
            require_listed(self.test, f"{account or 'its NATS port'} has no list of users")
        else:
            for port in leatd.ports_like(int(found[1])):
                case.eventually(lambda port=port: self.try_login(port, account), TIMEOUT_S, 0.1,
                                f"{rewrite.user_of(account)} cannot log in")
            record(self.test, account or "$G")

    def try_login(self, port, account):
        """On a busy machine, a login can exceed the server's timeout."""
        with contextlib.suppress(OSError, AssertionError):
            kind = intruder.Outsider if account == rewrite.OUTSIDE else intruder.Intruder
            self.all.append(kind(port, rewrite.user_of(account), rewrite.PASSWORD))
            return True
        return not self.server.is_alive()

    def close(self):
        with contextlib.ExitStack() as stack:
            while self.all:
                stack.callback(self.all.pop().close)
