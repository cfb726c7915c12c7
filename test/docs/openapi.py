"""docs/reference/openapi.yaml describes the routes that leatd has, and the responses it gives."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import http.client
import json
import pathlib
import re
import subprocess
import unittest
import urllib.parse

import jsonschema
import yaml

from lib import bucket
from lib import leatd
from lib import nats

ROOT = pathlib.Path(__file__).resolve().parents[2]
API = yaml.load((ROOT / "docs/reference/openapi.yaml").read_bytes(), yaml.CSafeLoader)
OPERATIONS = {operation["operationId"]: operation | {"path": path, "method": method.upper()}
              for path, item in API["paths"].items() for method, operation in item.items()}
FOREIGN_ROUTES = {route for tag in API["tags"] for route in tag.get("x-routes", ())}
# The routes of the REST Proxy are registered as trees.
TREES = ("/topics/", "/v3/clusters")
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"admin:secret").decode()}
WRONG_LOGIN = {"Authorization": "Basic " + base64.b64encode(b"admin:wrong").decode()}
TIMEOUT_S = 30 * leatd.SLOWER
# The server has no local topics in a cluster, and no other node outside one.
NOT_FOUND = {"announceJoin", "moveTopic", "moveStream"} if leatd.IS_FOUNDED else {"listLeaves"}
# A node that has just started may hold a balancing back.
STATUSES = {name: [404] for name in NOT_FOUND} | {"startBalancing": [200, 409],
                                                  "releaseCopy": [404]}
CONFIG = """
http: "127.0.0.1:{port}"
mqtt {{ listen: "127.0.0.1:{mqtt_port}" }}
monitoring {{ login: true }}
authorization {{ users: [{{user: admin, password: secret}}] }}
accounts {{ SYS {{}} }}
system_account: SYS
kafka {{
  anonymous: true
  authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  super.users: "User:ANONYMOUS;User:admin"
}}
"""


def routes_in_sources():
    """Returns the paths in the files that register pages, except that of the console's files."""
    found = set()
    for source in (ROOT / "src").rglob("*.c"):
        text = source.read_text(encoding="utf-8")
        has_access_rule = "ADMIN_KNOWN" in text or "ADMIN_OPEN" in text
        if has_access_rule and not source.stem.endswith(("_test", "_fuzz")):
            found.update(re.findall(r'"(/[a-z][\w/.-]*)"', text))
    return found


def closed(schema):
    """Returns the schema without its permission for members that it does not mention."""
    if isinstance(schema, list):
        return [closed(each) for each in schema]
    if not isinstance(schema, dict):
        return schema
    default = {"additionalProperties": False} if "properties" in schema else {}
    return default | {key: closed(value) for key, value in schema.items()}


def validate(value, schema):
    jsonschema.Draft202012Validator(closed(schema)).validate(value)


def values_of(media_type, response):
    """Yields what the schema of a response describes: the body, or each line or event."""
    if media_type == "text/event-stream":
        yield from (json.loads(line[5:]) for line in response if line.startswith(b"data:"))
    elif media_type == "application/x-ndjson":
        yield from map(json.loads, response)
    elif media_type.endswith("json"):
        yield json.load(response)
    else:
        yield response.read().decode("latin-1")


class FileTest(unittest.TestCase):
    def test_routes(self):
        described = {next((tree for tree in TREES if path.startswith(tree)), path)
                     for path in API["paths"]}
        self.assertEqual(described | FOREIGN_ROUTES, routes_in_sources())

    def test_examples_fit_their_schemas(self):
        for name, operation in OPERATIONS.items():
            bodies = operation.get("requestBody", {}).get("content", {}).values()
            for part in (*operation.get("parameters", ()), *bodies):
                with self.subTest(name):
                    if "example" in part:
                        validate(part["example"], part.get("schema", {}))


class ServerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        store = cls.enterClassContext(bucket.Bucket())
        cls.port, cls.mqtt_port = leatd.free_port(), leatd.free_port()
        config = CONFIG.format(port=cls.port, mqtt_port=cls.mqtt_port) + store.config()
        cls.server = leatd.Server(config=config, nats=True)
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    def send(self, method, target, body=None, headers=LOGIN):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)
        self.enterContext(contextlib.closing(connection))
        connection.request(method, target, body, headers)
        return self.enterContext(connection.getresponse())

    def call(self, operation, values=None, headers=LOGIN):
        """Sends the examples of an operation. The values replace parameters, or "body"."""
        path, query, values = operation["path"], {}, values or {}
        for parameter in operation.get("parameters", ()):
            name = parameter["name"]
            value = values.get(name, parameter.get("example"))
            if parameter["in"] == "path":
                path = path.replace(f"{{{name}}}", str(value))
            elif value is not None:
                query[name] = value
        body = None
        for media_type, media in operation.get("requestBody", {}).get("content", {}).items():
            if "example" in media:
                body = values.get("body", media["example"])
                body = json.dumps(body) if isinstance(body, dict) else body
                headers = headers | {"Content-Type": media_type.replace("*/*", "text/plain")}
        query = urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        return self.send(operation["method"], f"{path}?{query}".rstrip("?"), body, headers)

    def check(self, operation, response, *statuses):
        """Validates a response, and returns its last value, or the first one of an endless one."""
        if response.status not in statuses:
            self.fail(f"{operation['operationId']}: status {response.status}: {response.read1()}")
        responses = operation["responses"]
        content = responses.get(str(response.status), responses["default"])["content"]
        media_type = response.headers.get_content_type()
        self.assertIn(media_type, content)
        value = None
        for value in values_of(media_type, response):
            validate(value, content[media_type].get("schema", {}))
            if operation["operationId"] in ("followTopic", "followSubject", "sampleSubject"):
                break
        self.assertTrue(value is not None, "the response is empty")
        return value

    def ask(self, name, values=None, headers=LOGIN):
        return self.check(OPERATIONS[name], self.call(OPERATIONS[name], values, headers), 200)

    def prepare(self, name):
        """Creates what the example of an operation needs, and returns the values that vary."""
        if name == "disconnect":
            self.enterContext(nats.Client(self.server.nats_port, user="admin", name="till",
                                          **{"pass": "secret"})).flush()
            return self.ask("sql", {"body": {
                "sql": "SELECT id FROM sys.connections WHERE name = 'till'"}})
        if name == "deleteDashboard":
            return {"version": self.ask("listDashboards", {"name": "shops"})["version"]}
        if name == "produceV3":
            return {"cluster": self.ask("listClusters")["data"][0]["cluster_id"]}
        if name == "listLeaves":
            about = self.ask("describeServer")
            others = [node["id"] for node in about["nodes"] if node["id"] != about["node_id"]]
            return {"node": others[0] if leatd.IS_FOUNDED else 2}
        if name == "listMqttSessions":
            subprocess.run(["mosquitto_pub", "-h", "127.0.0.1", "-p", str(self.mqtt_port), "-u",
                            "admin", "-P", "secret", "-c", "-i", "sensor-1", "-q", "1", "-t", "t",
                            "-n"], check=True, timeout=TIMEOUT_S)
        return {}

    def check_required(self, operation, values):
        names = [parameter["name"] for parameter in operation.get("parameters", ())
                 if parameter.get("required") and parameter["in"] == "query"]
        for name in names + ["body"] * operation.get("requestBody", {}).get("required", False):
            with self.subTest(without=name):
                self.check(operation, self.call(operation, values | {name: None}), 400, 404, 422)

    def test_examples(self):
        for name, operation in OPERATIONS.items():
            with self.subTest(name):
                if operation not in self.present():
                    self.check(operation, self.call(operation), 404, 405)
                    continue
                values = self.prepare(name)
                self.check_required(operation, values)
                response = self.call(operation, values)
                if name in ("followSubject", "sampleSubject"):
                    self.ask("publish")
                self.check(operation, response, *STATUSES.get(name, [200]))
                leatd.settle()

    def test_refusals(self):
        for name, values, status in (
                ("jetstreamDescribe", {"api": "STREAM.INFO.NONE"}, 400),
                ("jetstreamAlter", {"api": "STREAM.DELETE.NONE", "body": {}}, 400),
                ("kafkaDescribe", {"body": b"\0\x0f\0\0\0\0\0\1\0\0\0\0\0\5"}, 400),
                ("health", {"account": None}, 400),
                ("health", {"stream": "NONE"}, 404)):
            with self.subTest(name, status=status):
                self.check(OPERATIONS[name], self.call(OPERATIONS[name], values), status)

    def present(self):
        return [operation for operation in OPERATIONS.values()
                if leatd.IS_FOUNDED or not operation.get("x-cluster")]

    def test_logins(self):
        for operation in self.present():
            if operation.get("security") != []:
                with self.subTest(operation["operationId"]):
                    self.check(operation, self.call(operation, headers=WRONG_LOGIN), 401)
        self.ask("health", {"account": None, "stream": None}, headers=WRONG_LOGIN)
        session = {"Leat-Session": self.ask("login")["session"]}
        self.assertEqual(self.ask("describeServer", headers=session)["user"], "admin")
        self.ask("logout", headers=session)
        self.assertEqual(self.send("GET", "/api/v1/console", headers=session).status, 401)

    def test_other_methods(self):
        for path in {operation["path"] for operation in self.present()}:
            for method in {"get", "post", "put", "delete"} - API["paths"][path].keys():
                with self.subTest(path, method=method):
                    response = self.send(method.upper(), re.sub("[{}]", "", path))
                    self.assertIn(response.status, (404, 405) if path.startswith(TREES) else (405,))


if __name__ == "__main__":
    unittest.main()
