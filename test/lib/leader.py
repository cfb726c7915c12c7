"""A mock of the leader of one partition, which serves followers, consumers and producers."""
# SPDX-License-Identifier: Apache-2.0
import struct
import time

from lib import batch
from lib import controller


class Leader(controller.Node):
    VERSIONS = {"ApiVersions": (0, 4), "Fetch": (4, 18), "ListOffsets": (1, 11),
                "WriteTxnMarkers": (1, 2), "Produce": (3, 13), "DescribeLogDirs": (1, 4)}

    def __init__(self, port=0, tls=None):
        self.batches = []   # (offset, end, epoch, bytes)
        self.start = 0
        self.epoch = 0
        self.stable = None  # the last stable offset; None: the log end offset
        self.aborted = []   # [{"producer_id": ..., "first_offset": ...}] for every response
        self.fetch_errors = []  # error codes for the next Fetch responses
        self.high = None    # the high watermark; None: the log end offset
        self.batches_max = None  # maximum number of batches in a response
        self.asked = []     # (offset, last fetched epoch) of each partition in a Fetch
        self.together = []  # number of partitions in each Fetch
        self.markers = []   # requested transaction markers, each with its topic name
        self.marker_errors = []  # error codes for the next markers
        self.sequences = {}      # (producer id, sequence): offset
        self.produce_errors = []  # for the next batches: (error code, whether to append)
        super().__init__(port, tls)

    def on_describelogdirs(self, _):
        """Like a Java broker, it does not report where its logs end."""
        return {"results": []}

    @property
    def end(self):
        return self.batches[-1][1] if self.batches else self.start

    @property
    def data(self):
        return b"".join(each[3] for each in self.batches)

    def write(self, *values, skip=0):
        """Appends one batch. skip: number of offsets before it that compaction has removed."""
        self.write_pairs(*((b"key", value) for value in values), skip=skip)

    def write_pairs(self, *pairs, skip=0):
        with self.changed:
            offset = self.end + skip
            data = batch.build([(*pair, ()) for pair in pairs], int(time.time() * 1000),
                               offset=offset, epoch=self.epoch)
            self.batches.append((offset, offset + len(pairs), self.epoch, data))
            self.changed.notify_all()

    def take_over(self, data):
        """Initializes the log with these batches from the previous leader."""
        with self.changed:
            self.batches = [(each.offset, each.offset + each.last_delta + 1, each.epoch, each.data)
                            for each in batch.split(data)]

    def elect(self, epoch, batches):
        """Simulates a new leader that has only the first `batches` batches."""
        with self.changed:
            self.epoch = epoch
            del self.batches[batches:]
            self.changed.notify_all()

    def forget(self, batches):
        """Deletes the oldest batches."""
        with self.changed:
            self.start = self.batches[batches - 1][1]
            del self.batches[:batches]
            self.changed.notify_all()

    def epoch_end(self, epoch):
        """Returns the highest epoch that is at most `epoch`, and its end offset."""
        found = [each for each in self.batches if each[2] <= epoch]
        return (found[-1][2], found[-1][1]) if found else (epoch, self.start)

    def on_listoffsets(self, request):
        return {"topics": [{"name": topic["name"], "partitions": [
            {"partition_index": part["partition_index"],
             "offset": self.place(part["timestamp"], request["isolation_level"])}
            for part in topic["partitions"]]} for topic in request["topics"]]}

    def place(self, time_ms, isolation):
        """Returns the offset for a timestamp: -1 is latest, -2 is earliest, and any other finds the
        first record at or after that time."""
        if time_ms == -2:
            return self.start
        if time_ms == -1:
            return self.end if self.stable is None or not isolation else self.stable
        found = (batch.Batch(each[3]) for each in self.batches)
        return next((each.offset for each in found if each.timestamp_max_ms >= time_ms), -1)

    def on_writetxnmarkers(self, request):
        answers = []
        for marker in request["markers"]:
            error = self.marker_errors.pop(0) if self.marker_errors else 0
            topic = marker["topics"][0]
            self.markers.append((error, topic["name"], marker))
            answers.append({"producer_id": marker["producer_id"], "topics": [
                {"name": topic["name"], "partitions": [
                    {"partition_index": index, "error_code": error}
                    for index in topic["partition_indexes"]]}]})
        return {"markers": answers}

    def on_produce(self, request):
        """Appends a batch only once, even if it is retried."""
        topic = request["topic_data"][0]
        part = topic["partition_data"][0]
        data = part["records"]
        error, is_written = self.produce_errors.pop(0) if self.produce_errors else (0, True)
        key = struct.unpack_from(">qhi", data, 43)
        count = struct.unpack_from(">i", data, 57)[0]
        if is_written and key not in self.sequences:
            self.sequences[key] = self.end
            head = struct.pack(">qii", self.end, len(data) - 12, self.epoch)
            self.batches.append((self.end, self.end + count, self.epoch, head + data[16:]))
        return {"responses": [{"topic_id": topic["topic_id"], "partition_responses": [
            {"index": part["index"], "error_code": error,
             "base_offset": -1 if error else self.sequences[key]}]}]}

    def on_fetch(self, request):
        """Serves the same log for every partition."""
        parts = [(topic["topic_id"], part) for topic in request["topics"]
                 for part in topic["partitions"]]
        self.together.append(len(parts))
        self.asked += [(part["fetch_offset"], part["last_fetched_epoch"]) for _, part in parts]
        answers = [self.fetched(part) for _, part in parts]
        if not any(answer["error_code"] or answer["records"] or "diverging_epoch" in answer
                   for answer in answers):
            self.changed.wait(request["max_wait_ms"] / 1000)
            answers = [self.fetched(part) for _, part in parts]
        return {"responses": [{"topic_id": topic, "partitions": [answer]}
                              for (topic, _), answer in zip(parts, answers)]}

    def fetched(self, part):
        offset, last = part["fetch_offset"], part["last_fetched_epoch"]
        answer = {"partition_index": part["partition"], "error_code": 0, "records": b"",
                  "high_watermark": self.end if self.high is None else self.high,
                  "log_start_offset": self.start,
                  "last_stable_offset": self.end if self.stable is None else self.stable,
                  "aborted_transactions": self.aborted}
        epoch, end = self.epoch_end(last)
        if self.fetch_errors:
            answer["error_code"] = self.fetch_errors.pop(0)
        elif part["current_leader_epoch"] not in (-1, self.epoch):
            answer["error_code"] = 74 if part["current_leader_epoch"] < self.epoch else 75
        elif offset < self.start or (offset > self.end and last < 0):
            answer["error_code"] = 1
            if part["current_leader_epoch"] == -1:  # A broker tells a consumer no offsets.
                answer.update(high_watermark=-1, log_start_offset=-1, last_stable_offset=-1)
        elif last >= 0 and (epoch != last or end < offset) and self.batches:
            answer["diverging_epoch"] = {"epoch": epoch, "end_offset": end}
        else:
            answer["records"] = b"".join(
                [each[3] for each in self.batches if each[1] > offset][:self.batches_max])
        return answer
