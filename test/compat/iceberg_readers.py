"""Runs the tests of Iceberg tables with pyiceberg, DuckDB and Iceberg's Java library as readers."""
# SPDX-License-Identifier: Apache-2.0
import functools
import importlib.resources
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import unittest

import duckdb
import pyiceberg.catalog.rest
import pyiceberg.exceptions
import pyiceberg.table

from bucket import table_files
from bucket import table_schemas
from bucket import tables
from lib import bucket
from lib.bucket_cases import sinks
from lib.docs import pages
from lib.docs import runner

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parent / "cluster"))
import table_sinks

JARS = os.environ.get("ICEBERG_JARS")  # Java reads only if this is set.
assert os.environ.get("AWS_EC2_METADATA_DISABLED") == "true"


def install_extensions(db):
    for name in ("httpfs", "avro", "iceberg"):
        (path,) = importlib.resources.files(f"duckdb_extension_{name}").rglob("*.duckdb_extension")
        db.sql(f"INSTALL '{path}'; LOAD {name}")


@functools.cache
def java():
    """Returns the one JVM of all tests."""
    process = subprocess.Popen(
        ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}/*",
         HERE / "IcebergRows.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    unittest.addModuleCleanup(process.wait)
    unittest.addModuleCleanup(process.kill)
    return process


class Readers:
    """Reads each table through the catalogue and directly from the bucket."""

    @classmethod
    def setUpClass(cls):
        cls.extensions = cls.enterClassContext(tempfile.TemporaryDirectory())

    def properties(self):
        """Without a region, pyarrow would ask Amazon for it."""
        return {"s3.endpoint": self.bucket.endpoint, "s3.region": "us-east-1",
                "s3.access-key-id": bucket.ACCESS_KEY, "s3.secret-access-key": bucket.SECRET_KEY}

    def rest(self):
        auth = {"type": "basic", "basic": {
            "username": self.user, "password": self.user}} if self.user else {"type": "noop"}
        return pyiceberg.catalog.rest.RestCatalog(
            "leat", uri=f"http://127.0.0.1:{self.http_port}/iceberg", auth=auth,
            **self.properties())

    def duckdb(self):
        db = self.enterContext(duckdb.connect(config={
            "autoinstall_known_extensions": False, "extension_directory": self.extensions,
            "secret_directory": self.extensions, "threads": 2}))
        install_extensions(db)
        db.sql(f"CREATE SECRET (TYPE s3, KEY_ID '{bucket.ACCESS_KEY}', "
               f"SECRET '{bucket.SECRET_KEY}', "
               f"ENDPOINT '127.0.0.1:{self.bucket.server_port}', REGION 'us-east-1', "
               "URL_STYLE 'path', USE_SSL false)")
        if not self.user:
            db.sql(f"ATTACH '' AS leat (TYPE iceberg, ENDPOINT 'http://127.0.0.1:{self.http_port}"
                   "/iceberg', AUTHORIZATION_TYPE 'none', ACCESS_DELEGATION_MODE 'none')")
        return db

    def java_rows(self, condition=True):
        login = {"rest.auth.type": "basic", "rest.auth.basic.username": self.user,
                 "rest.auth.basic.password": self.user} if self.user else {}
        java().stdin.write(json.dumps({"filter": condition, "properties": {
            "uri": f"http://127.0.0.1:{self.http_port}/iceberg", **login, **self.properties(),
            "io-impl": "org.apache.iceberg.aws.s3.S3FileIO", "client.region": "us-east-1",
            "s3.path-style-access": "true"}}).encode() + b"\n")
        java().stdin.flush()
        line = java().stdout.readline()
        if not line:
            java.cache_clear()
            self.fail("Java's reader has failed")
        kinds = [field["type"] for field in self.table().fields]
        return [tuple(map(sinks.typed, row, kinds)) for row in json.loads(line)]

    def readings(self):
        table, db = self.table(), self.duckdb()
        static = pyiceberg.table.StaticTable.from_metadata(table.location + table.key,
                                                           self.properties())
        found = {"pyiceberg": static.scan().to_arrow(),
                 "pyiceberg, catalogue": self.rest().load_table("default.t").scan().to_arrow(),
                 "DuckDB": db.sql(f"FROM iceberg_scan('{table.location[:-1]}')").to_arrow_table()}
        if not self.user:
            found["DuckDB, catalogue"] = db.sql('FROM leat."default".t').to_arrow_table()
        found = {name: [tuple(row.values()) for row in rows.to_pylist()]
                 for name, rows in found.items()}
        return super().readings() | found | ({"Java": self.java_rows()} if JARS else {})


class RowsTest(Readers, tables.RowsTest):
    def test_filters_and_old_snapshots_of_a_merged_table(self):
        self.make_topic()
        self.create(options=", commit = '1ms'")
        for _ in range(503):
            self.commit(1)
        self.assert_table()
        self.assert_no_garbage()
        table = self.rest().load_table("default.t")
        appends = [each for each in self.table().snapshots
                   if each["summary"]["operation"] == "append"]
        self.assertEqual(len(appends), 100)
        scan = table.scan("n >= 499 AND n < 502")
        self.assertEqual((len(list(scan.plan_files())), scan.to_arrow().num_rows), (3, 3))
        if JARS:
            rows = self.java_rows({"type": "gt-eq", "term": "n", "value": 499})
            self.assertEqual(sorted(row[2] for row in rows), [499, 500, 501, 502])
        self.assertEqual(table.inspect.entries().num_rows, 1 + 15 + 7)
        old = appends[0]["snapshot-id"]
        self.assertEqual(table.scan(snapshot_id=old).to_arrow().num_rows, 404)
        self.assertEqual(self.duckdb().sql(
            f'SELECT count(*) FROM leat."default".t AT (VERSION => {old}) WHERE n >= 400'
        ).fetchall(), [(4,)])

    def test_the_catalogue_lists_tables_and_is_read_only(self):
        self.make_topic()
        self.create()
        self.until(state="running")
        self.assert_rows([])
        rest = self.rest()
        self.assertEqual((rest.list_namespaces(), rest.list_tables("default")),
                         ([("default",)], [("default", "t")]))
        self.assertEqual([rest.table_exists(f"default.{name}") for name in "tu"], [True, False])
        self.assertEqual(self.duckdb().sql("SELECT name FROM (SHOW ALL TABLES)").fetchall(),
                         [("t",)])
        with self.assertRaises((NotImplementedError, pyiceberg.exceptions.ForbiddenError)):
            rest.drop_table("default.t")


class MergesTest(Readers, table_files.MergesTest):
    pass


class PartitionsTest(Readers, table_files.PartitionsTest):
    def test_filters_find_the_rows_of_each_partitioning(self):
        times = [None, "1969-12-31T23:59:59Z", "2024-02-29T23:59:59Z", "2024-03-01T00:00:00Z"]
        for unit in ("hour", "day", "month"):
            self.partition_by(f'{unit}("the time")')
            self.commit(self.records(times))
        table, db = self.rest().load_table("default.t"), self.duckdb()
        for condition in ("IS NULL", "< '1970-01-01T00:00:00+00:00'",
                          ">= '2024-03-01T00:00:00+00:00'", "= '2024-02-29T23:59:59+00:00'"):
            scan = table.scan(f'"the time" {condition}')
            self.assertEqual((len(list(scan.plan_files())), scan.to_arrow().num_rows), (3, 3))
            self.assertEqual(db.sql(f'SELECT count(*) FROM leat."default".t WHERE "the time" '
                                    f"{condition}").fetchall(), [(3,)], condition)


class MemoryTest(Readers, tables.MemoryTest):
    pass


class FaultsTest(Readers, tables.FaultsTest):
    pass


class LongTest(Readers, table_files.LongTest):
    pass


class RightsTest(Readers, tables.RightsTest):
    pass


class SchemaTypesTest(Readers, table_schemas.TypesTest):
    pass


class SchemaChangesTest(Readers, table_schemas.ChangesTest):
    pass


class ClusterTest(Readers, table_sinks.TablesTest):
    pass


class Manual(pages.Case):
    def test_iceberg(self):
        environment = pages.install_programs(self.folder) | {
            "HOME": str(self.folder), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
            "AWS_EC2_METADATA_DISABLED": "true"}
        (self.folder / "bin/minio").symlink_to(pathlib.Path(os.environ["LEAT_STORES"], "bin/minio"))
        python = self.folder / "bin/python3"
        python.write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        with duckdb.connect(config={"autoinstall_known_extensions": False, "extension_directory":
                                    str(self.folder / ".duckdb/extensions")}) as db:
            install_extensions(db)
        session = runner.Session(self.folder, environment)
        self.addCleanup(session.close)
        for line in session.follow(pages.ROOT / "docs/iceberg.md", is_complete=True):
            print("not run:", line)


if __name__ == "__main__":
    unittest.main()
