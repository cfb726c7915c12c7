"""The loads on tiered logs and Iceberg tables, with the mock bucket."""
# SPDX-License-Identifier: Apache-2.0
import functools

from kafka_calls import produce_to_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from topic_loads import batch_of
from topic_loads import create

from lib import batch
from lib import bucket
from lib import case
from lib import iceberg
from lib import tiered

PROMPT_RETENTION = "log.retention.check.interval.ms: 200"
DAY_MS = 86_400_000


def with_bucket(rig: Rig) -> str:
    rig.bucket = rig.enter_context(bucket.Bucket())
    return str(rig.bucket.config())


def fill_tiered(rig: Rig, partitions: int, count: int) -> None:
    """Writes `count` batches of 16 KB to each partition, and waits until they leave the disk."""
    def local_start() -> int:
        answer = rig.kafka.ask("ListOffsets", replica_id=-1, topics=[{"name": "t", "partitions": [
            {"partition_index": index, "timestamp": tiered.EARLIEST_LOCAL}
            for index in range(partitions)]}])
        return int(min(part["offset"] for part in answer["topics"][0]["partitions"]))
    create(rig, partitions, tiered.SETTINGS | {"local.retention.ms": "1000"})
    produce_to_all(rig.kafka, partitions,
                   (batch_of([(None, b"%16000d" % offset)]) for offset in range(count)))
    case.eventually_equal(local_start, count, TIMEOUT_S, 0.2)


def read(rig: Rig, partition: int, offset: int) -> None:
    """A fetch is empty while its block is being loaded."""
    data = case.eventually(lambda: rig.kafka.fetch("t", partition, offset, size=16_384)[2],
                           TIMEOUT_S)
    assert next(batch.Batch(data).records())[:3] == (offset, None, b"%16000d" % offset)


def tiered_batches(rig: Rig, size: int) -> None:
    """Batches of 16 KB in the bucket, which are fetched singly."""
    fill_tiered(rig, 1, size)
    with rig.measure(300):
        for offset in rig.draws(size, 300):
            read(rig, 0, offset)


def tiered_readers(rig: Rig, size: int) -> None:
    """Sequential readers of one log in the bucket, 512 KB apart."""
    fill_tiered(rig, 1, 32 * size)
    with rig.measure(4 * size):
        for step in range(4):
            for reader in rig.shuffled(size):
                read(rig, 0, 32 * reader + step)


def tiered_partitions(rig: Rig, size: int) -> None:
    """Partitions that are copied to the bucket at once, and read from there."""
    with rig.measure(size):
        fill_tiered(rig, size, 1)
        for index in rig.shuffled(size):
            read(rig, index, 0)


def create_sink(rig: Rig, options: str) -> None:
    rig.sql("CREATE SOURCE t (at TIMESTAMP, note TEXT)")
    rig.sql(f"CREATE SINK lake INTO lake WITH (connector = 'iceberg', commit = '1ms', {options}) "
            "AS SELECT at, note FROM t")


def wait_rows(rig: Rig, count: int, step_s: float) -> None:
    case.eventually_equal(lambda: rig.sql("SELECT records_out FROM sys.queries"),
                          [{"records_out": count}], TIMEOUT_S, step_s)


def check_table(rig: Rig, count: int) -> None:
    table = iceberg.Table(rig.bucket, "lake")
    assert sum(each["record_count"] for each in table.files(table.snapshots[-1])) == count


def iceberg_files(rig: Rig, size: int) -> None:
    """Rows of 4 KB for ten partitions of an Iceberg table."""
    create(rig)
    rows = [(None, f'{{"at":{day * DAY_MS},"note":"{rig.random.randbytes(2000).hex()}"}}'.encode())
            for day in rig.draws(10, size)]
    produce_to_all(rig.kafka, 1, map(batch_of, in_parts(rows, 25)))
    with rig.measure(size):
        create_sink(rig, "partition_by = 'day(at)'")
        wait_rows(rig, size, 0.2)
    check_table(rig, size)


def iceberg_snapshots(rig: Rig, size: int) -> None:
    """Snapshots in the metadata of an Iceberg table, each with a new partition."""
    create(rig)
    create_sink(rig, "partition_by = 'day(at)', snapshots = 1000")
    with rig.measure(size):
        for count, day in enumerate(rig.shuffled(size), 1):
            produce_to_all(rig.kafka, 1, [batch_of([(None, b'{"at":%d}' % (day * DAY_MS))])])
            wait_rows(rig, count, 0.02)
    check_table(rig, size)


bucket_row = functools.partial(Row, settings=PROMPT_RETENTION, config=with_bucket)
ROWS = (
    bucket_row(tiered_batches, 500),
    bucket_row(tiered_readers, 16),
    bucket_row(tiered_partitions, 16),
    bucket_row(iceberg_files, 2000),
    bucket_row(iceberg_snapshots, 20),
)
