"""The loads on the schema registry, and on the queries, definitions and sessions of SQL."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
import struct
from collections.abc import Iterable
from typing import Any

from kafka_calls import Fields
from kafka_calls import produce_to_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from topic_loads import batch_of
from topic_loads import create
from topic_loads import create_many

from lib import case
from lib import leatd
from lib import postgres

NO_RESOURCES = ("E:53", "E:54")  # PostgreSQL's classes of errors for resources and limits


def post_all(rig: Rig, requests: Iterable[tuple[str, Fields]], *refusals: int) -> list[Any]:
    """Returns the bodies of the successful responses, and counts these statuses as refused."""
    bodies = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", rig.http_port,
                                                       timeout=TIMEOUT_S)) as client:
        for path, fields in requests:
            client.request("POST", path, json.dumps(fields), {"Content-Type": "application/json"})
            response = client.getresponse()
            body = response.read()
            if response.status in refusals:
                rig.result.refused_count += 1
            else:
                assert response.status == 200, (response.status, body)
                bodies.append(body)
    return bodies


def register(rig: Rig, subjects: Iterable[str], doc: str) -> list[int]:
    """Registers a new Avro schema under each subject, and returns the ids."""
    ids = [json.loads(body)["id"] for body in post_all(rig, (
        (f"/subjects/{subject}/versions", {"schema": json.dumps({
            "type": "record", "name": "r", "doc": f"{index}{doc}",
            "fields": [{"name": "card", "type": "string"}]})})
        for index, subject in enumerate(subjects)), http.HTTPStatus.SERVICE_UNAVAILABLE)]
    assert len(set(ids)) == len(ids) > 0
    return ids


def avro_batches(rig: Rig, size: int, count: int, doc: str = "") -> list[bytes]:
    """Returns `count` records with `size` new schemas, in batches of 100."""
    ids = rig.random.choices(register(rig, ["t-value"] * size, doc), k=count)
    return [batch_of([(None, struct.pack(">bi", 0, each) + b"\x1012345678") for each in part])
            for part in in_parts(ids, 100)]


def schemas(rig: Rig, size: int) -> None:
    """Schemas of 100 KB, each with its own subject."""
    with rig.measure(size):
        ids = register(rig, (f"s{index}" for index in rig.shuffled(size)), "x" * 100_000)
    assert len(json.loads(rig.http("/subjects"))) == len(ids)


def decoded_schemas(rig: Rig, size: int) -> None:
    """Avro schemas of 8 KB in the records that a query reads."""
    create(rig)
    produce_to_all(rig.kafka, 1, avro_batches(rig, size, 10_000, "x" * 8000))
    with rig.measure(10_000):
        assert rig.sql("SELECT count(*) AS n FROM t WHERE card = '12345678'") == [{"n": 10_000}]


def sorted_rows(rig: Rig, size: int) -> None:
    """Rows of 500 bytes that a query sorts."""
    create(rig)
    produce_to_all(rig.kafka, 1, (batch_of([(None, b'{"k":"%0500d"}' % key) for key in part])
                                  for part in in_parts(rig.shuffled(size))))
    with rig.measure(size):
        rows = rig.sql("SELECT k FROM t ORDER BY k")
    assert [int(row["k"]) for row in rows] == list(range(size))


def definitions(rig: Rig, size: int) -> None:
    """Sources of one account."""
    create_many(rig, size)
    with rig.measure(size):
        count = len(post_all(rig, (("/api/v1/sql", {"sql": f"CREATE SOURCE t{index} (k INTEGER)"})
                                   for index in rig.shuffled(size)), http.HTTPStatus.BAD_REQUEST))
    assert count == min(size, 1000)


def running_views(rig: Rig, size: int) -> None:
    """Views of one source, which get a record unless they wait for memory."""
    def count_settled() -> int:
        (row,) = rig.sql("SELECT total(records_out) AS done, "
                         "total(reason LIKE '%memory%') AS waiting FROM sys.queries")
        rig.result.refused_count = int(row["waiting"])
        return int(row["done"] + row["waiting"])
    create(rig)
    rig.sql("CREATE SOURCE t (k INTEGER)")
    with rig.measure(size):
        for index in rig.shuffled(size):
            rig.sql(f"CREATE MATERIALIZED VIEW v{index} AS SELECT k FROM t")
        produce_to_all(rig.kafka, 1, [batch_of([(None, b'{"k":1}')])])
        case.eventually_equal(count_settled, size, TIMEOUT_S, 0.5)


def with_postgres(rig: Rig) -> str:
    rig.postgres_port = leatd.free_port()
    return f'postgres: "127.0.0.1:{rig.postgres_port}"'


def open_session(rig: Rig) -> postgres.Client:
    return rig.enter_context(contextlib.closing(postgres.Client(rig.postgres_port)))


def is_accepted(rig: Rig, responses: list[str]) -> bool:
    errors = [each for each in responses if each.startswith("E:")]
    assert all(each.startswith(NO_RESOURCES) for each in errors), errors
    rig.result.refused_count += bool(errors)
    return not errors


def open_queries(rig: Rig, size: int) -> None:
    """Sessions with a cursor on a subscription or a query, which each fetch two rows."""
    create(rig)
    data = batch_of([(None, b'{"k":"%b"}' % (b"found" * 200))] * 20)
    produce_to_all(rig.kafka, 1, [data] * 100)
    queries = ("SUBSCRIBE t", "SELECT k FROM t")
    with rig.measure(size):
        sessions = []
        for index in rig.shuffled(size):
            session = open_session(rig)
            is_query = index % 2 and index < 32  # further ones would wait for these
            if is_accepted(rig, session.ask(postgres.query(
                    f"BEGIN; DECLARE c CURSOR FOR {queries[is_query]}; FETCH c"))):
                sessions.append(session)
            else:
                session.close()
        assert {"found" in each.ask(postgres.query("FETCH c"))[1] for each in sessions} == {True}


def prepared_statements(rig: Rig, size: int) -> None:
    """Statements of 300 KB that one session prepares, and of which it runs the first."""
    session = open_session(rig)
    with rig.measure(size):
        kept = [index for index in rig.shuffled(size) if is_accepted(rig, session.ask(
            postgres.parse(f"SELECT {index} /* {'x' * 300_000} */", str(index)), postgres.SYNC))]
    rig.finish()  # An operator must be able to connect while the session holds them.
    session.ask(*(postgres.close("S", str(index)) for index in kept[1:]), postgres.SYNC)
    assert f"D:{kept[0]}" in session.ask(postgres.bind(statement=str(kept[0])), postgres.execute(),
                                         postgres.SYNC)


ROWS = (
    Row(schemas, 100),
    Row(decoded_schemas, 200),
    Row(sorted_rows, 4000),
    Row(definitions, 1000),
    Row(running_views, 20),
    Row(open_queries, 128, config=with_postgres),
    Row(prepared_statements, 100, config=with_postgres),
)
