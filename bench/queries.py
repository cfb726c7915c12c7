"""Benchmarks a producer while a query reads another topic."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import threading

# No record contains this string, so every record is read and compared.
QUERY = "SELECT count(*) AS found FROM old WHERE _value LIKE '%no record has this%'"
OLD_BATCHES = 1 << 14  # 256 MiB


class Reader(threading.Thread):
    """Repeats the query as soon as the response arrives."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.port = port
        self.is_over = False
        self.began = threading.Event()
        self.records = 0
        self.fault = None

    def run(self):
        try:
            while not self.is_over:
                client = http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)
                client.request("POST", "/api/v1/sql", json.dumps({"sql": QUERY, "stats": True}))
                self.began.set()
                answer = client.getresponse().read().decode()
                self.records += json.loads(answer.splitlines()[-1])["@end"]["records"]
                client.close()
        except (OSError, ValueError, KeyError, http.client.HTTPException) as fault:
            if not self.is_over:
                self.fault = fault
        self.began.set()


class Beside:
    """The same producer without a query (quiet) and with one."""

    shape = {"record_bytes": 100, "batch_bytes": 16 << 10, "in_flight": 5}

    def __init__(self, metrics):
        self.metrics = metrics

    def measure(self, bench):
        return {side: self.side(bench, side == "leatd")
                for side in (("quiet", "leatd") if bench.has_leatd else ())}

    def side(self, bench, has_query):
        bench.fresh_data()
        port = bench.nats_port
        config = bench.folder / "http.conf"
        config.write_text(f'http: "127.0.0.1:{port}"\n', encoding="utf-8")
        server, _ = bench.start(
            [bench.leatd_path, "--config", config, "--data", str(bench.folder / "data"),
             "--listen", f"127.0.0.1:{bench.port}", "--cores", "1"], True)
        bench.generate(server, topic="old", **self.shape, count=OLD_BATCHES, seconds=0)
        reader = Reader(port)
        if has_query:
            reader.start()
            reader.began.wait()
        out = bench.generate(server, **self.shape, seconds=bench.arguments.seconds, warm=8000)[0]
        reader.is_over = True
        if reader.fault:
            raise bench.failed(f"the query failed: {reader.fault!r}")
        server.stop()
        return out


def rows(metrics):
    return {"produce-16k-5-sql": ("100 B records, 16 KiB batches, 5 in flight; quiet: no query; "
                                  "leatd: a query reads another topic meanwhile",
                                  Beside(metrics))}
