#!/usr/bin/env python3
"""Runs the commands of the nats CLI and expects the same output from leatd and nats-server 2.15."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_NATS_SERVER names the nats-server binary and LEAT_NATS_TOOL the CLI; ./dev compare builds
# both. Each command runs on both servers, in order, so their states stay equal. Not covered:
# commands that contact no server (auth, context, errors, jwt, schema), commands that redraw until
# stopped (top, graph, watch), and cluster features. Every `consumer next` has a message available:
# otherwise the CLI's timeout races with the server's 408 status.
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import unittest
import urllib.request

from lib import case
from lib import leatd

CONFIG = """
server_name: box
listen: "127.0.0.1:{port}"
http: "127.0.0.1:{http}"
jetstream {{ store_dir: "{folder}/js" }}
accounts {{
    SYS {{ users: [{{ user: admin, password: pw }}] }}
    APP {{ jetstream: enabled, users: [{{ user: ann, password: pw }}] }}
}}
system_account: SYS
"""
# A prefix controls how a command is run and compared:
# @  run in the system account
# ~  compare only the exit status, because the output depends on timing
# #  compare the output without numbers
# %  like #, but ignore the order of words
# $  compare the field names and types of the JSON
COMMANDS = """
stream add S --subjects s.>,t --defaults --max-age 1h --description "a b" --metadata a:b
pub s.a hello --count 5 --header A:b
pub t x
pub s.b x --jetstream
stream ls --names
stream ls --json --names
#stream ls
#stream report
stream info S
stream info S --json
stream state S
%stream subjects S
stream get S 1
stream get S --last-for s.a
stream get S 99
stream find --subject s.a
stream find --empty --names
stream edit S -f --max-age 2h --description new
stream edit S -f --max-age 2h --dry-run
stream purge S -f --seq 3
stream purge S -f --subject t
stream rmm S 4 -f
stream gaps S
stream copy S S2 --subjects y
stream seal S2 -f
stream cluster step-down S -f
stream add S --subjects z --defaults
stream add Z --subjects s.a --defaults
stream info NONE --no-select
consumer add S C --pull --defaults
consumer add S P --target out --defaults --ack explicit --deliver all --replay instant
consumer add S G --pull --defaults --pinned-groups g --pinned-ttl 10s
consumer ls S
consumer ls S --names
#consumer report S
consumer info S C
consumer info S C --json
consumer state S C
consumer find S --pull
consumer next S C --no-ack
consumer next S C --count 2
pub s.b y --jetstream
consumer next S C --nak
consumer next S NONE
consumer pause S C 1h -f
consumer resume S C -f
consumer edit S C -f --max-deliver 5
consumer copy S C D
consumer unpin S G g -f
consumer reset S C -f
consumer cluster step-down S C -f
server check consumer --stream S --consumer C
consumer rm S C -f
consumer rm S P -f
#backup stream S {home}/backup --no-progress --consumers
%backup info {home}/backup --no-progress
backup validate {home}/backup --no-progress
stream rm S -f
backup restore stream {home}/backup --no-progress
stream state S
consumer ls S --names
stream get S --last-for s.a
sub --stream S --all --terminate-at-end s.>
%sub --stream S --direct --all --terminate-at-end s.>
kv add K --history 5 --ttl 1h --description "a b"
kv put K a 1
kv create K b 2
kv create K b 2
kv update K a 2 1
kv update K a 2 1
kv get K a --raw
kv get K a
kv get K none
#kv ls
kv ls K
kv ls K --verbose --display-value
kv history K a
kv info K
kv edit K --history 7
kv del K a -f
kv purge K b -f
kv compact K -f
kv revert K a 1 -f
server check kv --bucket K --key a
kv del K -f
kv get K a
object add O --description "a b"
object put O {file} --name f --force --no-progress
object put O {file} --name g --force --no-progress -H A:b
#object ls
object ls O
object info O
object info O f
object get O f -O {home}/copy --force --no-progress
object get O none -O {home}/copy --force --no-progress
object rm O f -f
object seal O -f
object del O -f
stream add N --subjects n.> --defaults --allow-counter
counter increment n.a 5
counter increment n.a 4
counter decrement n.b 3
counter increment n.a x
counter get n.a
counter view n.a
%counter list n.>
~stream add ALL --source N --subjects all.> --defaults --allow-counter
~stream info ALL
stream rm ALL -f
stream rm N -f
request nobody x
micro ls
micro info none
micro ping
~rtt
#account info
#account report connections
#account report statistics
account tls
server check stream --stream S
server check stream --stream NONE
server check message --stream S --subject s.a --content hello
server check jetstream
server check kv --bucket Z
#server check connection --format json
server check request --subject nobody
server mappings a.* b.$1 a.x
errors lookup 10059
~bench pub bench --msgs 1000 --no-progress
~bench js pub sync bench --create --stream B --msgs 100 --no-progress
~bench js pub async bench --stream B --msgs 1000 --no-progress
~bench js ordered --stream B --msgs 500 --no-progress
~bench js fetch --stream B --msgs 500 --no-progress
~bench js consume --stream B --msgs 500 --no-progress
~bench js get sync --stream B --msgs 100 --no-progress
~bench kv put --bucket BB --msgs 100 --no-progress
~bench kv get --bucket BB --msgs 100 --no-progress
stream add S3 --subjects u --defaults
@server account purge APP -f
stream ls
stream add S --subjects s.>,t --defaults
~stream add MIR --mirror S --defaults
stream rm MIR -f
pub s.a hello
#@server list
#@server ping
#@server info box
$@server list --json
#@server check server --name box --js-required --auth-required
@server report health
#@server report accounts
#@server report connections
#@server report connections --state closed --account SYS
~@server report cpu
#@server report mem
#@server report jetstream
#@server report jetstream --account APP
@server report gateways
@server report routes
@server report leafnodes
$@server request accounts
$@server request accounts --account APP
$@server request connections
$@server request connections --subscriptions --filter-account APP
$@server request gateways
$@server request jetstream --all
$@server request jetstream-health
$@server request leafnodes
$@server request routes
$@server request subscriptions --detail
$@server request variables
$@server request raft
@server request kick 99 X
%@server account info APP
@server cluster step-down -f
@server cluster peer-remove X -f
~@server check meta --expect 1 --lag-critical 1 --seen-critical 1s
@server check jetstream
#trace s.a
#trace nobody
stream rm S -f
"""
# (blocking command, readiness check, commands to run meanwhile); all output is compared. The check
# is the prefix of a subscription's subject, or "!" and a command that must print something.
TALKS = (
    ("sub q.> --count 2", "q.", ("pub q.a 1", "pub q.b 2 -H A:b")),
    ("reply svc pong --count 1", "svc", ("request svc ping",)),
    ("kv watch W", "!consumer ls KV_W --names", ("kv put W a 1", "kv put W b 2", "kv del W a -f")),
    ("events --all --short", "$JS.EVENT", (
        "stream add EV --subjects ev --defaults --json", "stream rm EV -f")),
    ("micro serve Echo", "Echo.echo", (
        "#micro ls", "#micro info Echo", "#micro stats Echo", "#micro ping",
        "micro request Echo echo hello --raw")),
)
# Values that differ on every run.
VARIES = (
    ("\u00a0", " "),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?", "TIME"),
    (r"\b\d\d:\d\d:\d\d\b", "TIME"),
    (r"\d+(\.\d+)?(ns|µs|ms)\b|\d+\.\d+s\b", "SHORT"),
    (r'(for stream "\w+" in) \d+s\b', r"\1 SHORT"),  # The duration of a backup can round to 0s.
    (r"\b(\d+m)?\d+s(?= ago)", "SHORT"),
    (r"handler \d+", "handler N"),
    (r"\b[A-Z0-9]{56}\b", "ID"),
    (r"\b[A-Za-z0-9]{22}\b", "ID"),
)


# Fields that depend on timing, or whose difference docs/compatibility.md describes.
OTHERS = {"feature_flags", "config_digest", "http_req_stats", "disk_io_wait_stats", "sync_always",
          "gomaxprocs", "max", "qgroup", "store_dir"}
LINES = re.compile(
    "^ *(Go Version|Configuration Digest|Uptime|Storage Directory|Always sync.*?):.*\n", re.M)


def shape(value):
    """Returns the field names and types of a JSON value; a list's items are merged."""
    if isinstance(value, dict):
        return {name: shape(part) for name, part in value.items() if name not in OTHERS}
    if isinstance(value, list):
        every = {}
        for part in value:
            every.update(part if isinstance(part, dict) else {"": part})
        return [shape(every)]
    return "number" if isinstance(value, (int, float)) else type(value).__name__


class Side:
    """One server, with a home directory for the CLI."""

    def __init__(self, command, tool, extra=""):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-tool-"))
        self.tool = tool
        self.port, self.http = leatd.free_port(), leatd.free_port()
        (self.folder / "home").mkdir()
        (self.folder / "file").write_text("hello")
        config = self.folder / "server.conf"
        config.write_text(CONFIG.format(port=self.port, http=self.http, folder=self.folder) + extra)
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen([*command, "-c", config], stdout=log, stderr=log)
        case.eventually(self.answers, 20 * case.SLOWER, what=(self.folder / "log").read_text)

    def answers(self):
        try:
            socket.create_connection(("127.0.0.1", self.port)).close()
        except OSError:
            return False
        return True

    def start(self, user, line):
        words = [word.format(file=self.folder / "file", home=self.folder / "home")
                 for word in shlex.split(line)]
        return subprocess.Popen(
            [self.tool, "--user", user, "--password", "pw", *words], text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env={"HOME": str(self.folder / "home"), "NATS_URL": f"nats://127.0.0.1:{self.port}",
                 "PATH": os.environ["PATH"]})

    def plain(self, text):
        text = text.replace(str(self.folder), "FOLDER")
        # A number in parentheses is a JetStream error code, which may equal the port.
        text = re.sub(rf"(?<![\d(]){self.port}(?!\d)", "PORT", text)
        for pattern, name in VARIES:
            text = re.sub(pattern, name, text)
        return text

    def run(self, line):
        """Runs the command and returns the part of its output that must match."""
        mode, line = (line[0], line[1:]) if line[0] in "~#$%" else ("", line)
        user, line = ("admin", line[1:]) if line[0] == "@" else ("ann", line)
        with self.start(user, line) as process:
            shown, _ = process.communicate(timeout=30 * case.SLOWER)
        if mode == "~":
            return f"[{process.returncode}]"
        if mode == "$" and process.returncode == 0:
            return json.dumps(shape(json.loads(shown)), indent=1, sort_keys=True)
        shown = LINES.sub("", self.plain(shown))
        if mode in ("#", "%"):
            shown = re.sub(r"\b[\d.,]+( ?[KMGTE]?i?B| msgs)?\b", "N", shown)
            shown = re.sub(r"[ ─━═╌-]+", " ", shown)
        if mode == "%":
            shown = "\n".join(sorted(re.findall(r"[^\s,]+", shown)))
        return f"{shown}[{process.returncode}]"

    def waits(self, sign):
        if sign[0] == "!":
            return self.run(sign[1:]) != "[0]"
        url = f"http://127.0.0.1:{self.http}/subsz?subs=1&limit=1000&acc=APP"
        with urllib.request.urlopen(url, timeout=30) as answer:
            found = json.load(answer).get("subscriptions_list", [])
        return any(one["subject"].startswith(sign) for one in found)

    def talk(self, waiting, sign, lines):
        with self.start("ann", waiting) as process:
            if not case.within(lambda: self.waits(sign), 20 * case.SLOWER):
                process.kill()
                return process.communicate()[0]
            shown = [self.run(line) for line in lines]
            try:
                heard, _ = process.communicate(timeout=1 * case.SLOWER)
            except subprocess.TimeoutExpired:
                process.terminate()
                heard, _ = process.communicate()
        heard = self.plain(heard)
        if sign == "$JS.EVENT":  # nats-server does not order events of different types
            heard = "\n".join(sorted(heard.splitlines()))
        return "\n".join([*shown, heard])

    def close(self):
        self.process.terminate()
        self.process.wait()
        shutil.rmtree(self.folder)


class Tool(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        tool = os.environ["LEAT_NATS_TOOL"]
        cls.sides = []
        for command, extra in (([leatd.BINARY, "nats-server"], "kafka { listen: none }\n"),
                               ([os.environ["LEAT_NATS_SERVER"]], "")):
            cls.sides.append(Side(command, tool, extra))
            cls.addClassCleanup(cls.sides[-1].close)
        cls.pool = concurrent.futures.ThreadPoolExecutor(2)
        cls.addClassCleanup(cls.pool.shutdown)

    def both(self, act):
        return list(self.pool.map(act, self.sides))

    def test_same_output(self):
        for line in COMMANDS.strip().splitlines():
            with self.subTest(command=line):
                self.assertEqual(*self.both(lambda side, line=line: side.run(line)))

    def test_backups(self):
        """Moves a stream to the other server and back by backup and restore."""
        leat, other = self.sides
        shown = ("stream state TRIP", "consumer state TRIP C", "stream get TRIP 20000")
        other.run("bench js pub async trip --create --stream TRIP --msgs 20000 --no-progress")
        other.run("consumer add TRIP C --pull --defaults --deliver all")
        other.run("consumer next TRIP C --count 3")

        def see(side):  # a backup does not include the time of the last activity
            return [re.sub(r" Last \w+: SHORT ago", "", side.run(line)) for line in shown]

        before = see(other)
        for source, target in ((other, leat), (leat, other)):
            folder = source.folder / "trip"
            done = source.run(f"backup stream TRIP {folder} --no-progress --consumers")
            self.assertTrue(done.endswith("[0]"), done)
            target.run("stream rm TRIP -f")
            done = target.run(f"backup restore stream {folder} --no-progress")
            self.assertTrue(done.endswith("[0]"), done)
            self.assertEqual(see(target), before)

    def test_same_talk(self):
        self.both(lambda side: side.run("kv add W"))
        for talk in TALKS:
            with self.subTest(command=talk[0]):
                self.assertEqual(*self.both(lambda side, talk=talk: side.talk(*talk)))


if __name__ == "__main__":
    unittest.main()
