"""dbt-postgres builds, rebuilds and tests a project of views, with the results of PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
#
# The profile and the project's settings are taken from the manual. LEAT_TEST_CLUSTER=founded runs
# the test through a node that leads no topic.
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import psycopg

from lib import postgres
from lib import postgres_peers as peers

ROOT = pathlib.Path(__file__).resolve().parents[2]
DBT = ROOT / "build/dbt/bin/dbt"
COLUMNS = {"orders": "id bigint, customer bigint, status text, total numeric(12, 2)",
           "customers": "id bigint, country text"}
MATERIALIZED = "{{ config(materialized='materialized_view') }}\n"
STAGED = """
with orders as (select * from {{ source('shop', 'orders') }}),
paid as (select id, customer, total from orders where status in (%s))
select * from paid -- a comment ends the model"""
MODELS = {
    "paid_orders": STAGED % "'paid'",
    "people": "select id, upper(country) as country from {{ source('shop', 'customers') }}",
    "spent": MATERIALIZED + "select customer, count(*) as n, sum(total) as total "
                            "from {{ ref('paid_orders') }} group by 1",
    "large": MATERIALIZED + "select customer, total from {{ ref('spent') }} where total > 2000",
    "inlined": "{{ config(materialized='ephemeral') }} select * from {{ ref('spent') }}",
    "countries": "select p.country, sum(s.total) as total from {{ ref('inlined') }} s "
                 "join {{ ref('people') }} p on p.id = s.customer group by 1 order by 1"}
SCHEMA = """
sources:
  - {name: shop, schema: public, tables: [{name: orders}, {name: customers}]}
models:
  - name: paid_orders
    columns:
      - {name: id, data_tests: [unique, not_null]}
      - name: customer
        data_tests: [relationships: {arguments: {to: "ref('people')", field: id}}]
  - name: spent
    columns: [{name: customer, data_tests: [unique, not_null]}]
  - name: countries
    columns: [{name: country, data_tests: [accepted_values: {arguments: {values: [DE, FR]}}]}]
"""


def from_manual(name):
    """Returns the block of YAML that begins with a comment with this file name."""
    text = (ROOT / "docs/dbt.md").read_text()
    return re.search(rf"```yaml\n(# {re.escape(name)}\n.*?)```", text, re.DOTALL)[1]


def orders(first, count):
    return [{"id": n, "customer": n % 50, "status": ("paid", "open", "sent")[n % 3],
             "total": f"{n % 97}.25"} for n in range(first, first + count)]


class DbtTest(postgres.PostgresCase):
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.control = self.enterContext(peers.postgresql())
        (self.folder / "models").mkdir()
        (self.folder / "models/schema.yml").write_text(SCHEMA)
        (self.folder / "dbt_project.yml").write_text(from_manual("dbt_project.yml"))
        for name, text in MODELS.items():
            self.model(name, text)

    def model(self, name, text):
        (self.folder / f"models/{name}.sql").write_text(text)

    def connect(self, port):
        return psycopg.connect(host="127.0.0.1", port=port, user="postgres", autocommit=True)

    def add(self, table, rows):
        self.produce(table, rows)
        with self.connect(self.control) as connection:
            connection.cursor().executemany(
                f"INSERT INTO {table} VALUES ({', '.join(['%s'] * len(rows[0]))})",
                [list(row.values()) for row in rows])

    def dbt(self, port, *arguments):
        """Returns the status of each node, and the output."""
        profile = from_manual("profiles.yml").replace("5432", str(port))
        (self.folder / "profiles.yml").write_text(re.sub(r"(user|dbname): .*", r"\1: postgres",
                                                         profile))
        results = self.folder / "target/run_results.json"
        results.unlink(missing_ok=True)
        dialect = {"PGOPTIONS": "-c dialect=postgres"} if port == self.port else {}
        done = subprocess.run([DBT, *arguments], cwd=self.folder, capture_output=True, text=True,
                              env={**os.environ, "DO_NOT_TRACK": "1", **dialect}, check=False,
                              timeout=10 * postgres.TIMEOUT_S)
        self.assertTrue(results.exists(), done.stdout + done.stderr)
        return ({result["unique_id"]: result["status"]
                 for result in json.loads(results.read_text())["results"]}, done.stdout)

    def compare(self, *arguments):
        """Returns the statuses that occur."""
        expected, _ = self.dbt(self.control, *arguments)
        found, output = self.dbt(self.port, *arguments)
        self.assertEqual(found, expected, output)
        with self.connect(self.control) as control, self.connect(self.port) as leat:
            for name in MODELS.keys() - {"inlined"}:
                select = f"SELECT * FROM {name} ORDER BY 1"
                leat.execute("SET dialect = postgres")
                self.assertEqual(leat.execute(select).fetchall(),
                                 control.execute(select).fetchall(), name)
        self.assertEqual(len(found), 11)
        return set(found.values())

    def test_a_project_is_built_changed_and_tested(self):
        with self.connect(self.control) as control, self.connect(self.port) as leat:
            for table, columns in COLUMNS.items():
                self.topic([], name=table)
                control.execute(f"CREATE TABLE {table} ({columns})")
                leat.execute(f"CREATE SOURCE {table} ({columns})")
        self.add("customers", [{"id": n, "country": ("de", "fr")[n % 2]} for n in range(50)])
        self.add("orders", orders(0, 6000))
        self.assertEqual(self.compare("build"), {"success", "pass"})
        self.add("orders", orders(6000, 3000))
        self.assertEqual(self.compare("build"), {"success", "pass"})

        self.model("paid_orders", STAGED % "'paid', 'sent'")
        self.assertIn("Create it again", self.dbt(self.port, "run")[1])
        self.assertEqual(self.compare("build", "--full-refresh"), {"success", "pass"})
        self.add("orders", orders(0, 1))
        expected, found = (self.dbt(port, "test", "--select", "paid_orders")[0]
                           for port in (self.control, self.port))
        self.assertEqual((found, set(found.values())), (expected, {"fail", "pass"}))

        self.dbt(self.port, "docs", "generate")
        nodes = json.loads((self.folder / "target/catalog.json").read_text())["nodes"]
        self.assertEqual(nodes["model.shop.spent"]["metadata"]["type"], "MATERIALIZED VIEW")
        self.assertEqual(list(nodes["model.shop.countries"]["columns"]), ["country", "total"])
        for kind in "table", "incremental":
            self.model(kind, f"{{{{ config(materialized='{kind}') }}}} select 1 as n")
        found, output = self.dbt(self.port, "run", "--select", "table", "incremental")
        self.assertEqual(list(found.values()), ["error"] * 2)
        self.assertIn("CREATE MATERIALIZED VIEW stores", output)


if __name__ == "__main__":
    unittest.main()
