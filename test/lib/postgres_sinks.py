"""A test case with a real PostgreSQL on loopback, behind a proxy that loses and delays commits."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import pathlib
import socket
import socketserver
import tempfile
import threading
import unittest.mock

import psycopg

from lib import case
from lib import leatd
from lib import pki
from lib import postgres_peers
from lib import sinks

WAIT_S = sinks.WAIT_S
PASSWORD = "s3cret 'word'"


class Relay(socketserver.BaseRequestHandler):
    """`fate` decides each COMMIT: it passes, is dropped, loses its response, or arrives late."""

    def handle(self):
        proxy = self.server
        self.is_muted = False
        with socket.create_connection(("127.0.0.1", proxy.target)) as database:
            for each in database, self.request:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self.respond, args=(database,))
            responses.start()
            with contextlib.suppress(OSError):
                self.forward(database)
            with contextlib.suppress(OSError):
                database.shutdown(socket.SHUT_WR)
            responses.join()

    def forward(self, database):
        proxy = self.server
        while data := self.request.recv(1 << 16):
            if b"RETURNING batch" in data:
                proxy.has_successor.set()
            fate = proxy.fate() if data.endswith(b"COMMIT\0") else "passes"
            if fate == "passes":
                if not proxy.hangs:
                    database.sendall(data)
                if b"FROM STDIN" in data and proxy.loses_copy:
                    proxy.loses_copy = False
                    proxy.has_ended.wait()
                continue
            proxy.fates.append(fate)
            self.is_muted = True
            proxy.has_successor.clear()
            self.request.shutdown(socket.SHUT_RDWR)
            if fate == "late":
                proxy.has_successor.wait(WAIT_S)
            if fate != "dropped":
                database.sendall(data)

    def respond(self, database):
        with contextlib.suppress(OSError):
            while data := database.recv(1 << 16):
                if not self.is_muted:
                    self.request.sendall(data)
            self.request.shutdown(socket.SHUT_RDWR)


class Proxy(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, target):
        super().__init__(("127.0.0.1", leatd.free_port()), Relay)
        self.target, self.has_successor = target, threading.Event()
        self.has_ended = threading.Event()
        self.reset()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def reset(self):
        self.fate, self.fates, self.hangs = lambda: "passes", [], False
        self.loses_copy = False  # The next COPY gets no data, and its connection stays open.


def secure(admin, folder):
    """Turns TLS on, and makes the user leat give its password. Returns the CA's certificate."""
    data = pathlib.Path(admin.execute("SHOW data_directory").fetchone()[0])
    authority = pki.Authority(folder)
    authority.sign("server")
    for name in "server.crt", "server.key":
        (data / name).write_bytes((folder / name).read_bytes())
        os.chown(data / name, data.stat().st_uid, -1)
        (data / name).chmod(0o600)
    (data / "pg_hba.conf").write_text("host all postgres all trust\nhost all leat all md5\n")
    admin.execute(f"CREATE USER leat PASSWORD $${PASSWORD}$$")
    admin.execute("GRANT CREATE ON SCHEMA public TO leat")
    admin.execute("ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO leat")
    admin.execute("ALTER SYSTEM SET ssl = on")
    admin.execute("SELECT pg_reload_conf()")
    case.eventually(lambda: admin.execute("SHOW ssl").fetchone() == ("on",), WAIT_S)
    return authority.certificate


class PostgresCase(sinks.SinkCase):
    @classmethod
    def serve(cls, **options):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        port = cls.enterClassContext(postgres_peers.postgresql())
        cls.admin = cls.enterClassContext(
            psycopg.connect(host="127.0.0.1", port=port, user="postgres", autocommit=True))
        authority = secure(cls.admin, folder)
        cls.proxy = Proxy(port)
        cls.addClassCleanup(cls.proxy.server_close)
        cls.addClassCleanup(cls.proxy.shutdown)
        cls.addClassCleanup(cls.proxy.has_ended.set)
        (folder / "password").write_text(f"{PASSWORD}\n")
        (folder / "pgpass").write_text(f"*:*:*:*:{PASSWORD}\n")
        (folder / "pgpass").chmod(0o600)
        login = f'password_file: "{folder}/password", users: "*"'
        cls.authority = authority
        url = f"postgresql://leat@127.0.0.1:{port}/postgres"
        proxied = url.replace(str(port), str(cls.proxy.server_address[1])) + "?sslmode=disable"
        copy = proxied.replace("/postgres?", "/copy?")
        cls.settings = f"""endpoints {{ shop {{ url: "{proxied}", {login} }}
            hasty {{ url: "{proxied}", {login}, timeout: "1s" }}
            verified {{ url: "{url}", {login}, ca_file: "{authority}" }}
            encrypted {{ url: "{url}?sslmode=require", {login} }}
            untrusted {{ url: "{url}", {login} }}
            copy {{ url: "{copy}", {login} }}
            bare {{ url: "{proxied}", users: "*" }}
            theirs {{ url: "{proxied}", users: ops }} }}"""
        # Each of these would make a connection fail that must succeed, or the reverse.
        cls.enterClassContext(unittest.mock.patch.dict(os.environ, {
            "PGSERVICE": "none", "PGOPTIONS": "-c default_transaction_read_only=on",
            "PGPASSWORD": PASSWORD, "PGPASSFILE": f"{folder}/pgpass", "PGTZ": "Nowhere",
            "PGSSLROOTCERT": str(authority)}))
        super().serve(**options)

    def setUp(self):
        super().setUp()
        self.proxy.reset()

    def statement(self, select, more="", endpoint="shop", table=None):
        return (f"SINK {self.name} INTO {table or self.topic} WITH (connector = 'postgres', "
                f"endpoint = '{endpoint}'{more}) AS {select.replace('INPUT', self.topic)}")

    def create(self, columns, select, **options):
        if columns:
            self.admin.execute(f"CREATE TABLE {self.topic} ({columns})")
        self.rows("CREATE OR REPLACE " + self.statement(select, **options))
        self.addCleanup(self.sql, f"DROP SINK {self.name}")

    def refusal(self, select, **options):
        answer = self.sql("CREATE " + self.statement(select, **options))
        self.assertIsNotNone(answer.error, select)
        return answer.error["message"]

    def table(self, name=None):
        return self.admin.execute(f"SELECT * FROM {name or self.topic} ORDER BY 1").fetchall()

    def await_table(self, rows, name=None):
        case.eventually_equal(lambda: self.table(name), list(rows), WAIT_S, 0.05)
