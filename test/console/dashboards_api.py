"""The routes that store dashboards and run their panels."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import shutil
import tempfile
import unittest

from lib import browser
from lib import case
from lib import command
from lib import leatd
from lib.cluster import trio

WAIT_S = 60 * leatd.SLOWER
BOARD = {"title": "Größe <b>", "panels": [{"sql": "SELECT 1"}]}
GUARDED = """
http: "127.0.0.1:{http}"
authorization {{ users: [ {{ user: admin, password: a }}, {{ user: vera, password: v }}
    {{ user: nils, password: n, permissions: {{ subscribe: "other.>" }} }} ] }}
kafka {{ anonymous: true, leat.audit.log: true, super.users: "User:admin;User:nils"
         authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }}
"""
ACCOUNTS = """
http: "127.0.0.1:{http}"
accounts {{ A {{ users: [ {{ user: ann, password: a }} ] }}
            "A.b" {{ users: [ {{ user: bob, password: b }} ] }}
            SYS {{ users: [ {{ user: sam, password: s }} ] }} }}
authorization {{ users: [ {{ user: gil, password: g }} ] }}
system_account: SYS
kafka {{ anonymous: true }}
"""


class Client(browser.Client):
    def ask(self, method, query="", body=None):
        """Returns the status and the JSON of the response."""
        body = body if isinstance(body, bytes | None) else json.dumps(body)
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.port, timeout=WAIT_S)) as connection:
            connection.request(method, f"/api/v1/dashboards?{query}", body, self.headers)
            response = connection.getresponse()
            text = response.read()
            return response.status, json.loads(text) if text.startswith(b"{") else text

    def save(self, name, document=None, version=""):
        return self.ask("PUT", f"name={name}&version={version}", document or BOARD)

    def names(self):
        return [each["name"] for each in self.ask("GET")[1]["dashboards"]]

    def panels(self, *queries):
        """Returns the outcome and the rows of each query."""
        status, body = self.post("panels", json.dumps({"queries": queries}))
        assert status == 200, body
        outcomes, rows, current = {}, [[] for _ in queries], None
        for line in map(json.loads, body.splitlines()):
            if isinstance(line, dict):
                rows[current] += [] if next(iter(line)).startswith("@") else [line]
            elif len(line) == 2:
                outcomes[line[0]] = line[1]["status"]
            elif line:
                current = line[0]
        return [(outcomes[index], rows[index]) for index in range(len(queries))]

    def sql(self, text):
        status, body = self.post("sql", json.dumps({"sql": text}))
        assert status == 200, body
        return [json.loads(line) for line in body.splitlines()]


class DashboardsCase(unittest.TestCase):
    def serve(self, config='http: "127.0.0.1:{http}"'):
        self.port = leatd.free_port()
        self.server = leatd.Server(nats=True, config=config.format(http=self.port))
        self.addCleanup(self.server.close)
        self.server.start()
        return Client(self.port)

    def user(self, name):
        return Client(self.port, name, name[0])

    def check_one_wins(self, clients):
        """Returns the stored dashboard."""
        version = case.eventually(lambda: clients[0].save("shared")[1].get("version"), WAIT_S)
        for round_number in range(5):
            titles = [f"{round_number} {number}" for number in range(len(clients))]
            with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
                answers = list(pool.map(
                    lambda client, title, old=version: client.save(
                        "shared", BOARD | {"title": title}, old), clients, titles))
            self.assertEqual(sorted(status for status, _ in answers),
                             [200] + [409] * (len(clients) - 1), answers)
            (winner,) = [body for status, body in answers if status == 200]
            for client in clients:
                self.assertEqual(client.ask("GET", "name=shared"), (200, winner))
            version = winner["version"]
        return winner


class StoreTest(DashboardsCase):
    def test_a_dashboard_survives_a_kill(self):
        client = self.serve()
        stored, gone = (client.save(name)[1] for name in ("kept", "gone"))
        self.assertEqual((stored["title"], stored["dashboard"]), (BOARD["title"], BOARD))
        self.assertEqual(client.ask("DELETE", "name=gone")[0], 400)
        self.assertEqual(client.ask("DELETE", f"name=gone&version={stored['version']}")[0], 409)
        self.assertEqual(client.ask("DELETE", f"name=gone&version={gone['version']}")[0], 200)
        self.server.kill()
        self.server.start()
        case.eventually_equal(lambda: client.ask("GET", "name=kept"), (200, stored), WAIT_S)
        self.assertEqual((client.names(), client.ask("GET", "name=gone")[0]), (["kept"], 404))
        self.assertEqual(client.save("gone", version=gone["version"])[0], 409)
        self.assertEqual(client.save("gone")[0], 200)
        self.assertEqual(client.save("gone", version=gone["version"])[0], 409)
        self.assertEqual(client.save("kept")[0], 409)

    def test_a_backup_has_the_dashboards(self):
        client = self.serve()
        stored = client.save("kept")[1]
        copy = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "copy"
        done = command.run(self.server.address, "backup", str(copy), "--data",
                           str(self.server.data))
        self.assertEqual(done.code, command.OK, done)
        client.save("later")
        self.server.stop()
        shutil.rmtree(self.server.data)
        shutil.copytree(copy, self.server.data)
        self.server.start()
        self.assertEqual((client.names(), client.ask("GET", "name=kept")[1]), (["kept"], stored))

    def test_one_of_simultaneous_editors_wins(self):
        self.check_one_wins([self.serve()] * 8)

    def test_bad_documents_are_refused(self):
        client = self.serve()
        panel = BOARD["panels"][0]
        for document, words in (
                (b"{", "not valid JSON"), (b'{"title":"\xff","panels":[]}', "UTF-8"),
                ([1], "dashboard must be an object"), ({"panels": []}, "lacks the member title"),
                (BOARD | {"titel": ""}, 'unknown member "titel"'),
                (BOARD | {"panels": [panel] * 101}, "at most 100"),
                (BOARD | {"panels": [panel, panel | {"width": 13}]}, "panels[1].width"),
                (BOARD | {"panels": [panel | {"chart": {"kind": "pie"}}]}, "must be lines"),
                (BOARD | {"panels": [panel | {"chart": {"y": [1]}}]}, "chart.y[0]"),
                (BOARD | {"variables": [{"name": "from"}]}, "other than from"),
                (BOARD | {"variables": [{"name": "a"}] * 2}, "defined twice")):
            status, body = client.save("bad", document)
            self.assertEqual(status, 400, document)
            self.assertIn(words, body["error"]["message"])
        for name in "", "a/b", "a%2Fb", "a.b", "x" * 101:
            self.assertEqual(client.save(name)[0], 400, name)
        self.assertEqual(client.names(), [])

    def test_an_account_has_a_limit(self):
        client = self.serve()
        large = BOARD | {"panels": [{"sql": "x" * 260_000}]}
        statuses = [client.save(f"d{number}", large)[0] for number in range(66)]
        self.assertEqual(statuses, [200] * 64 + [400] * 2)
        version = client.ask("GET", "name=d0")[1]["version"]
        self.assertEqual(client.save("d0", version=version)[0], 200)
        self.assertEqual(client.save("d64", large)[0], 200)

    def test_a_read_only_console_changes_none(self):
        client = self.serve('http: "127.0.0.1:{http}"\nconsole {{ read_only: true }}')
        self.assertEqual(client.save("new")[0], 403)
        self.assertEqual(client.ask("GET"), (200, {"may_change": False, "dashboards": []}))

    def test_accounts_have_their_own(self):
        self.serve(ACCOUNTS)
        users = {name: self.user(name) for name in ("ann", "bob", "gil")}
        for name, client in users.items():
            for own in "same", name:
                case.eventually_equal(lambda c=client, n=own, t=name: c.save(
                    n, BOARD | {"title": t})[0], 200, WAIT_S)
        for name, client in users.items():
            self.assertEqual(client.names(), [name, "same"])
            self.assertEqual(client.ask("GET", "name=same")[1]["title"], name)
        self.assertEqual(users["ann"].ask("GET", "name=gil")[0], 404)
        self.assertEqual(self.user("sam").ask("GET")[0], 403)

    def test_rights_and_audit(self):
        self.serve(GUARDED)
        admin, vera = self.user("admin"), self.user("vera")
        version = admin.save("sales")[1]["version"]

        def statuses(client):
            return (client.ask("GET")[0], client.ask("GET", "name=sales")[0],
                    client.save("own")[0], client.ask("DELETE", f"name=sales&version={version}")[0])

        def allow(operation):
            admin.kafka("alter", "CreateAcls", creations=[{
                "resource_type": 2, "resource_name": "_dashboards", "resource_pattern_type": 3,
                "principal": "User:vera", "host": "*", "operation": operation,
                "permission_type": 3}])
        self.assertEqual(statuses(vera), (403,) * 4)
        self.assertEqual(statuses(self.user("nils")), (403,) * 4)
        self.assertEqual(set(statuses(Client(self.port))) - {401, 403}, set())
        allow(3)
        self.assertEqual(statuses(vera), (200, 200, 403, 403))
        self.assertFalse(vera.ask("GET")[1]["may_change"])
        allow(4)
        self.assertEqual(statuses(vera), (200,) * 4)

        def events():
            return {tuple(row.values()) for row in admin.sql(
                "SELECT event, principal, operation, name, _value ->> 'action' AS a "
                "FROM __audit_log WHERE resource = 'dashboard'")}
        wanted = {("change", "User:admin", "write", "sales", "dashboard.save"),
                  ("change", "User:vera", "write", "own", "dashboard.save"),
                  ("change", "User:vera", "delete", "sales", "dashboard.delete"),
                  ("refusal", "User:vera", "read", "sales", None)}
        case.eventually(lambda: wanted <= events(), WAIT_S, what=events)


class PanelsTest(DashboardsCase):
    def test_each_query_has_its_own_rows_and_outcome(self):
        client = self.serve()
        series = "SELECT {} AS q, value FROM generate_series(1, 30000)"
        attack = "x' OR 1 = 1 --\n[0]"
        found = client.panels(*({"sql": series.format(number)} for number in range(20)),
                              {"sql": "SELECT :text AS t", "params": {"text": attack}},
                              {"sql": "SELECT * FROM missing"},
                              {"sql": series.format(0), "rows": 2})
        for number in range(20):
            self.assertEqual(found[number],
                             (200, [{"q": number, "value": each} for each in range(1, 30001)]))
        self.assertEqual(found[20:22], [(200, [{"t": attack}]), (400, [])])
        self.assertEqual((found[22][0], len(found[22][1])), (400, 2))
        for body in (b"", b"{}", b'{"queries":[]}', b'{"queries":[{"sql":1}]}', b'{"queries":[',
                     b'{"queries":[{"sql":"SELECT 1","rows":0}]}',
                     json.dumps({"queries": [{"sql": "SELECT 1"}] * 101})):
            self.assertEqual(client.post("panels", body)[0], 400, body)

    def test_a_panel_only_reads(self):
        client = self.serve()
        client.sql("CREATE VIEW kept AS SELECT 1 AS n")
        texts = ("DROP VIEW kept", "/* */ drop view kept", "SELECT 1; DROP VIEW kept",
                 "CREATE VIEW other AS SELECT 2", "ALTER VIEW kept RENAME TO other",
                 "CREATE TABLE t (a)", "PRAGMA writable_schema = 1", "ATTACH ':memory:' AS m")
        self.assertEqual(client.panels(*({"sql": text} for text in texts)),
                         [(400, [])] * len(texts))
        self.assertEqual(client.sql("SELECT name FROM sys.views"), [{"name": "kept"}])

    def test_closed_responses_free_their_subscriptions(self):
        """Together they have ten times the subscriptions of this server."""
        client = self.serve()
        self.assertEqual(client.post("topics/create?topic=t&partitions=1")[0], 200)
        self.assertEqual(client.post("publish?topic=t", b'{"a":1}')[0], 200)
        body = json.dumps({"queries": [{"sql": "SUBSCRIBE t"}] * 10})

        def all_run():
            connection, response = client.start("panels", body)
            with contextlib.closing(connection):
                rows = 0
                while response.status == 200 and rows < 10:
                    line = json.loads(response.readline())
                    if isinstance(line, list) and len(line) == 2:
                        return False
                    rows += "_op" in line
                return rows == 10
        for _ in range(140):
            case.eventually(all_run, WAIT_S)


class ClusterTest(DashboardsCase):
    def test_any_node_serves_and_changes_them(self):
        cluster = trio.start(self)
        clients = {node: Client(node.http_port) for node in cluster}
        stored = self.check_one_wins(list(clients.values()) * 2)
        cluster.wait_in_sync("__leat_metadata")
        cluster.kill(cluster.leader("__leat_metadata"))
        first, second = cluster.running()
        self.assertEqual(clients[first].ask("GET", "name=shared"), (200, stored))
        trio.until(lambda: clients[first].save("shared", version=stored["version"])[0] != 503)
        stored = clients[second].ask("GET", "name=shared")[1]
        self.assertEqual(stored["dashboard"], BOARD)
        cluster.kill(second)
        self.assertEqual(clients[first].save("alone")[0], 503)
        self.assertEqual(clients[first].ask("GET", "name=shared"), (200, stored))


if __name__ == "__main__":
    unittest.main()
