"""Benchmarks loading the console's first page in Chromium against a plain text page."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import subprocess

FOLDER = pathlib.Path(__file__).resolve().parent
METRICS = (("p50_ms", "p50 ms", 0), ("max_ms", "slowest ms", 0), ("kb", "kB", 1))
TOPICS = 8
# side: (path, selector that matches once the page has loaded)
PAGES = {"text": ("healthz", "pre"), "leatd": ("", ".stats")}


class FirstPage:
    """Times nine loads, from the start of the navigation in a tab with an empty cache until the
    frame with the page's numbers is drawn. The aims are 300 ms and 150 kB."""

    metrics = METRICS

    def measure(self, bench):
        if not bench.has_leatd:
            return {}
        bench.fresh_data()
        config = bench.folder / "http.conf"
        config.write_text(f'http: "127.0.0.1:{bench.nats_port}"\n', encoding="utf-8")
        server, _ = bench.start(
            [bench.leatd_path, "--config", config, "--data", str(bench.folder / "data"),
             "--listen", f"127.0.0.1:{bench.port}", "--cores", "1"], False)
        for number in range(TOPICS):
            bench.generate(server, topic=f"topic-{number}", count=10, seconds=0)
        out = {side: self.open(bench, *page) for side, page in PAGES.items()}
        server.stop()
        return out

    @staticmethod
    def open(bench, path, selector):
        url = f"http://127.0.0.1:{bench.nats_port}/{path}"
        done = subprocess.run(["node", FOLDER / "console.mjs", url, selector],
                              capture_output=True, text=True, timeout=300, check=False)
        if done.returncode != 0:
            raise bench.failed(f"Chromium failed: {done.stderr.strip()[-300:]}")
        return json.loads(done.stdout)


ROWS = {"console": ("the first page with its numbers, 8 topics, empty cache; text: /healthz",
                    FirstPage())}
