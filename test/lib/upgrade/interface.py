"""Records the interface of a release: options, settings, commands, routes and tables."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import tempfile

from lib import command
from lib import leatd

# A setting is recorded with the first of these values that the release accepts.
VALUES = ("1", "true", "false", "30000", "3000000", "1m", "x", "{}", "[]", "127.0.0.1:4000",
          "least_loaded", f'"{"k" * 32}"', "spread", "warn", '"http://127.0.0.1:4000"')
BUCKET = {"url": "s3://b", "endpoint": "http://127.0.0.1:4000", "access_key_id": "a",
          "secret_access_key": "s"}
# Each block, with the files in server/settings whose strings are the candidates for its names.
BLOCKS = {
    "%s": ("keys.def", "settings_nats.c", "nats_settings_known.def"),
    "jetstream { %s }": ("settings_jetstream.c",),
    "console { %s }": ("settings_console.c",),
    "monitoring { %s }": ("settings_console.c",),
    "schema_registry { listen: 8081, %s }": ("settings_console.c",),
    "authorization { %s }": ("settings_nats_auth.c",),
    "websocket { port: 8080, no_tls: true, %s }": ("settings_nats_websocket.c",),
    "accounts { A { %s } }": ("settings_nats_accounts.c",),
    'cluster { name: c, port: 6222, routes: ["nats://127.0.0.1:6222"], %s }':
        ("settings_nats_cluster.c",),
    "encryption { %s }": ("settings_encryption.c",),
    "masking { %s }": ("settings_masking.c",),
    "queue_groups { %s }": ("settings_nats_cluster.c",),
    "postgres { listen: 5432, %s }": ("settings_console.c",),
    "mqtt { port: 1883, %s }": ("settings_nats_mqtt.c",),
    "leafnodes { port: 7422, %s }": ("settings_nats_leaf.c", "keys.def"),
    'leafnodes { remotes: [{ url: "nats://127.0.0.1:7422", %s }] }':
        ("settings_nats_leaf_remote.c", "settings_nats_leaf.c"),
    f"bucket {{ {json.dumps(BUCKET)[1:-1]}, %s }}": ("settings_bucket.c",),
    "gateway { name: g, port: 7222, %s }": ("settings_nats_gateway.c",),
    'gateway { name: g, port: 7222, gateways: [{ name: h, url: "nats://127.0.0.1:7223", %s }] }':
        ("settings_nats_gateway.c",),
    'endpoints { e { url: "postgresql://u@127.0.0.1/d", users: u, %s } }':
        ("settings_endpoints.c",),
}
MEMBER = ("process.roles=broker\nnode.id=1\nleat.cluster.member=broker\n"
          "controller.quorum.bootstrap.servers=127.0.0.1:4000\n"
          "advertised.listeners=PLAINTEXT://127.0.0.1:4001\n%s")
# These settings need a particular value, or another setting.
LINES = {
    "conf": [
        "memory: 64mib", "kafka { anonymous: true, nats_users: true }",
        "authorization { token: t }, kafka { anonymous: true }",
        "sql_dialect: postgres", "sql_dialect: sqlite", 'earlier_sqlite: "3.40.1"',
        'proxy_protocol: true, leat_balancers: ["127.0.0.1"]',
        "leafnodes { port: 7422, compression: s2_auto }",
        "gateway { name: g, port: 7222, reject_unknown_cluster: true }",
        "gateway { name: g, port: 7222, reject_unknown: true }",
        "jetstream { key: k, prev_key: p, cipher: aes }",
        "authorization { users: [{ user: u, password: p }] }, kafka { anonymous: true }, "
        "no_auth_user: u, mqtt { port: 1883, no_auth_user: u }",
        "jetstream { domain: d }, mqtt { port: 1883, js_domain: d }",
        'bucket { url: "s3://b", endpoint: "http://127.0.0.1:4000", credentials: container, '
        'metadata_url: "http://127.0.0.1:4000" }'],
    "properties": [
        "\n".join(f"leat.bucket.{key.replace('_', '.')}={text}" for key, text in BUCKET.items()),
        "leat.nats.replies=shared", "leat.nats.replies=private",
        "leat.nats.bindings=own", "leat.nats.bindings=subscribable",
        "leat.schemas.acls=subjects",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]}
IGNORED = "# unknown, ignored"  # an unknown property is not an error
UNKNOWN = re.compile(r"unknown|has no (setting|field)|not (implemented|supported)")
OPTION_VALUES = {"FILE": os.devnull, "ADDR": "none", "N": "1", "SIZE": "64mib", "LEVEL": "warn",
                 "WHAT": "journal", "HOST": "127.0.0.1", "PORT": "4300"}
FLAG = re.compile(r"^ +((?:-[-\w]+(?:, )?)+)(?: ([A-Z][A-Z:=]*))?", re.MULTILINE)
SQL = "/api/v1/sql"


def check(kind, text):
    """Returns the exit code and output of --check for a "conf" or "properties" file."""
    with tempfile.NamedTemporaryFile("w", suffix="." + kind) as file:
        file.write(text + "\n")
        file.flush()
        option = "--config" if kind == "conf" else "--kafka-config"
        return leatd.run([option, file.name, "--check"], cwd=tempfile.gettempdir())


def accepted(kind, template, name):
    for value in VALUES:
        line = template % (f"{name}: {value}" if kind == "conf" else f"{name}={value}")
        code, printed = check(kind, line)
        if IGNORED in printed or any(UNKNOWN.search(each) and name in each
                                     for each in printed.splitlines()):
            return None
        if code == 0:
            return line
    return None


def settings(source):
    """Returns the setting lines that the release accepts; candidates are strings in its source."""
    def strings(pattern, *globs):
        return sorted({found for glob in globs for path in source.glob(glob)
                       if not path.stem.endswith("_test")
                       for found in re.findall(f'"({pattern})"', path.read_text())})

    kafka = strings(r"[a-z][a-z0-9]*(?:\.[a-z0-9]+)+", "server/settings/*.def",
                    "server/settings/settings*.c", "broker/*settings.def")
    found = {"properties": [accepted("properties", "%s", name)
                            or accepted("properties", MEMBER, name) for name in kafka],
             "conf": [accepted("conf", block, name) for block, files in BLOCKS.items()
                      for name in strings("[a-z][a-z0-9_]+",
                                          *(f"server/settings/{each}" for each in files))]}
    return {kind: [*filter(None, lines), *LINES[kind]] for kind, lines in found.items()}


def options():
    """Returns the accepted command lines; all of them exit without starting a server."""
    lines = []
    for front in (["--check", os.devnull], ["nats-server", "-t", "-c", os.devnull]):
        for names, value in FLAG.findall(leatd.run([*front[:1], "--help"])[1]):
            lines += [[*front, name, *([OPTION_VALUES.get(value, "x")] if value else [])]
                      for name in names.split(", ") if name not in ("-sl", "--signal")]
    return [line for line in lines if leatd.run(line, cwd=tempfile.gettempdir())[0] == 0]


def help_of(words):
    return subprocess.run([command.BINARY, *words, "--help"], check=True, text=True,
                          capture_output=True).stdout


def flags_of(text):
    return sorted({name for names, _ in FLAG.findall(text) for name in names.split(", ")})


def command_names():
    return re.findall(r"^  ([a-z]+(?: [-a-z]+)?)\b", help_of([]), re.MULTILINE)


def commands():
    """Returns {command: flags}, including aliases."""
    found = {}
    for name in command_names():
        text = help_of(name.split())
        aliases = re.search(r"^also: +(.*)", text, re.MULTILINE)
        for last in (name.split()[-1], *(aliases[1].split() if aliases else ())):
            found[" ".join([*name.split()[:-1], last])] = " ".join(flags_of(text))
    return found


def fields_of(value, path=""):
    if isinstance(value, dict):
        return {path}.union(*(fields_of(each, f"{path}.{key}") for key, each in value.items()))
    if isinstance(value, list):
        return {path}.union(*(fields_of(each, path) for each in value))
    return {path}


def answer_of(server, method, path):
    """Returns the status of a route and the field or metric names in its response."""
    status, text = server.http(method, path, None if method in ("GET", "DELETE") else {})
    try:
        names = fields_of(json.loads(text))
    except ValueError:
        names = re.findall(r"^# TYPE (\w+)", text, re.MULTILINE)
    return {"status": status, "names": " ".join(sorted(filter(None, names)))}


def routes(source, server):
    """Probes every route. Requests that modify data name objects that do not exist."""
    def found(path, pattern):
        return re.findall(pattern, (source / path).read_text(), re.MULTILINE)

    asked = [("GET", path) for path in found("ops/monitor/pages.c", r'^ {8}\{"(/[^"]*)", ')]
    asked += [("GET" if is_read else "POST", path) for path, is_read in
              found("http/console/console.c", r'^ +\{"(/api/[^"]*)",\s+\w+,\s+\{(NULL)?')]
    asked += [("POST", path) for path in found("schema/mask/mask.c", r'"(/api/v1/[^"]*)"')]
    for method, path in found("schema/schemas/routes.c",
                              r'^ {4}\{"([A-Z]+)", "([^"]+)", \w+, \w+\}'):
        subject = "orders-value" if method == "GET" else "absent"
        path = re.sub(r"^(/subjects|/config|/mode|/compatibility/subjects)/\*", rf"\1/{subject}",
                      path)
        asked.append((method, path.replace("*", "1")))
    return {f"{method} {path}": answer_of(server, method, path)
            for method, path in sorted(asked, key=lambda each: each[0] != "GET")}


def columns_of(server, table):
    status, text = server.http("POST", SQL, {"sql": f"SELECT * FROM {table} LIMIT 0",
                                             "stats": True})
    return json.loads(text.splitlines()[0]).get("@columns") if status == 200 else None


def tables(source, server):
    names = {name for path in ("ops/monitor/tables.c", "sql/query/tables.c")
             for name in re.findall(r'[ {]"(\w+)",', (source / path).read_text())}
    found = {table: columns_of(server, table)
             for table in ("orders", *(f"sys.{name}" for name in sorted(names)))}
    return {table: columns for table, columns in found.items() if columns}


def of(source, server):
    """`source` is the release's src directory; `server` runs on the release's secured sample."""
    return {"options": [" ".join(line) for line in options()], "settings": settings(source),
            "commands": commands(), "tables": tables(source, server),
            "routes": routes(source, server)}
