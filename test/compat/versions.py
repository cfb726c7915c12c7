"""Executes the steps of docs/versions.md from the previous release to this version."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_PREVIOUS names the leatd of that release. The commands come from the page.
import os
import re
import shutil
import subprocess

from lib import case
from lib import leatd
from lib.compat import founded
from lib.compat import manual
from lib.compat import procedures

PAGE = "versions.md"
SERVER, CLUSTER, BACK = "Upgrade a server", "Upgrade a cluster", "Return to the previous version"
COMMAND = re.compile(r"(apt|chown|cp|curl|dpkg-deb|leat|mv|systemctl|target/\S+) ")
COUNT = "SELECT shop, count(*) AS n FROM sales GROUP BY shop"


def commands(text):
    return [span for span in re.findall(r"`([^`]+)`", text) if COMMAND.match(span)]


def steps(heading):
    """Returns the commands of each numbered step."""
    return [commands(text) for text in re.split(r"(?m)^\d\. ", manual.section(PAGE, heading))[1:]]


def previous():
    return os.path.abspath(os.environ["LEAT_PREVIOUS"])


def current():
    return os.path.abspath(leatd.BINARY)


class Machine(manual.Machine):
    """Begins with the release. A package contains a link to its leatd, and apt selects that."""

    def __init__(self, name, peers):
        super().__init__(name, peers)
        self.program = previous()

    def download(self, program):
        tree = self.folder / "package"
        for folder in tree, self.folder / "target":
            shutil.rmtree(folder, ignore_errors=True)
        for folder in "DEBIAN", "usr/bin":
            (tree / folder).mkdir(mode=0o755, parents=True)
        (tree / "DEBIAN/control").write_text("Package: leat\nVersion: 1\nArchitecture: all\n")
        (tree / "usr/bin/leatd").symlink_to(program)
        subprocess.run(["dpkg-deb", "--build", tree, self.folder / "leat_1.deb"],
                       capture_output=True, check=True)

    def attempt(self, line, **variables):
        return super().attempt(line, LEAT_HTTP=f"127.0.0.1:{self.http_port}", **variables)

    def run(self, *lines, **variables):
        out = None
        for line in lines:
            if re.match(r"apt install (--allow-downgrades )?\./leat_\*\.deb", line):
                self.program = os.readlink(self.folder / "package/usr/bin/leatd")
                self.systemctl("restart", "leat")
            else:
                out = super().run(line, **variables)
        return out

    def edit(self, pattern, replacement):
        self.config, count = re.subn(pattern, replacement, self.config, count=1)
        assert count, f"the configuration lacks {pattern}"
        (self.folder / "leat.conf").write_text(self.config, encoding="utf-8")

    def runs(self, program):
        return os.path.samefile(f"/proc/{self.process.pid}/exe", program)


class Single(Machine):

    def __init__(self):
        super().__init__("n1", [self] * 3)
        self.install("")
        self.edit(r"cluster \{[^}]*\}", "")

    def systemctl(self, verb, *_):
        if verb != "start" and self.is_alive():
            assert self.stop() == 0, self.tail()
        if verb != "stop" and not self.is_alive():
            self.start()


class Case(procedures.ProcedureCase):
    """The first node has a view, which must count every sale under each version."""

    def create_view(self):
        self.node, self.sales = self.nodes[0], 0
        self.node.run("leat topic create sales --partitions 1 -c retention.ms=-1")
        self.until(lambda: self.node.attempt("leat sql 'SELECT 1 FROM sales'").code == 0,
                   "the node does not learn of the topic")
        self.define("first")
        self.sell("first")

    def define(self, view):
        self.node.run(f'leat sql "CREATE MATERIALIZED VIEW {view} AS {COUNT}"')

    def sell(self, *views):
        self.node.run("""leat produce sales '{"shop": "a"}' --timeout 60s""")
        self.sales += 1
        for view in views:
            line = f"leat sql 'SELECT n FROM {view}' --format csv"
            self.until(lambda line=line: self.node.attempt(line).out == f"n\n{self.sales}\n",
                       lambda: self.node.attempt("leat sql 'SELECT * FROM sys.queries'"))

    def check_configuration(self, node):
        node.download(current())
        node.run(*steps(SERVER)[2])

    def check_steps(self):
        (line,) = steps(SERVER)[1]
        ports = ",".join(f"n{number}:8222" for number, _ in enumerate(self.nodes, 1))
        printed = self.node.run(f"{line} --http {ports}")
        self.assertIn("If you have a plan to return", printed)
        self.assertNotIn("further nodes", printed)


class ServerTest(Case):

    def setUp(self):
        self.nodes = [Single()]
        self.addCleanup(self.close, self.nodes[0])
        self.nodes[0].start()
        self.create_view()

    def upgrade(self):
        backup, _, _, install, doctor = steps(SERVER)
        shutil.rmtree(self.node.folder / "backup/before", ignore_errors=True)
        self.node.run(*backup)
        self.check_steps()
        self.check_configuration(self.node)
        self.node.run(*install)
        self.assertTrue(self.node.runs(current()))
        self.assertIn("No problems found", self.node.run(*doctor))
        self.define("later")
        self.sell("first", "later")

    def test_to_this_version_and_back_to_the_backup_and_again(self):
        self.upgrade()
        self.node.download(previous())
        stop, restore, install = steps(BACK)
        self.node.run(*stop, *restore, *install)
        self.assertTrue(self.node.runs(previous()))
        self.sales = 1
        self.sell("first")
        self.upgrade()


class ClusterTest(Case):
    """procedures.py takes and restores the backup of the first step."""

    def setUp(self):
        self.all = self.nodes = []
        for name in "n1", "n2", "n3":
            self.nodes.append(Machine(name, self.nodes))
            self.addCleanup(self.close, self.nodes[-1])
        for node in self.nodes:
            node.install(procedures.KAFKA)
            node.run("systemctl start leat")
        self.wait_whole()
        self.cluster = self.nodes[0].confirmed()
        self.nodes[0].run(f"leat topic create {founded.TOPIC}")
        self.until(lambda: founded.attempt(self.nodes[0], lambda client: client.must(
            "STREAM.CREATE.EVENTS", founded.STREAM | {"subjects": ["events.>"]})))

    def wait_for(self, node, line, words):
        case.eventually(lambda: words in node.attempt(line).out, self.timeout_s, 1,
                        lambda: node.attempt(line))

    def test_to_this_version_under_load(self):
        self.create_view()
        self.load_start()
        _, _, (is_safe,), install, (doctor,), _ = steps(CLUSTER)
        self.check_steps()
        for node in self.nodes:
            self.check_configuration(node)
        for node in self.nodes:
            self.wait_for(node, is_safe, "safe")
            node.run(*install)
            self.assertTrue(node.runs(current()))
            self.wait_for(node, doctor, "all 3 controllers are current")
            self.acknowledges()
            self.sell("first")
        self.wait_whole()
        self.define("later")
        self.sell("first", "later")
        self.load_stop()
        self.judge()
