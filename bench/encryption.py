"""The cost of encryption at rest: the same load on a plain and on an encrypted data directory."""
# SPDX-License-Identifier: Apache-2.0
import secrets
from typing import Any

COST = (("cpu_s_gb", "CPU s/GB", 3), ("mb_s", "MB/s", 1))
BATCHES = {"record_bytes": 100, "batch_bytes": 16 << 10}
FILL_COUNT = 4096  # batches, of which a fetch reads the newest quarter


class Produce:
    """Runs load() on a new server without a key, and on one with a key."""

    metrics = COST

    def measure(self, bench: Any) -> dict[str, dict[str, float]]:
        sides = {"plain": "", "leatd": f'encryption {{ key: "k{secrets.token_hex(32)}" }}'}
        out = {}
        for side, block in sides.items() if bench.has_leatd else ():
            config = bench.folder / "encryption.conf"
            config.write_text(f"listen: none\n{block}\n", encoding="ascii")
            server, _ = bench.start(
                [bench.leatd_path, "--config", config, "--data", str(bench.fresh_data()),
                 "--listen", f"127.0.0.1:{bench.port}", "--cores", "1"], True)
            out[side] = self.load(bench, server)
            server.stop()
        return out

    def load(self, bench: Any, server: Any) -> dict[str, float]:
        result: dict[str, float] = bench.generate(server, **BATCHES, in_flight=5, warm=1000,
                                                  seconds=bench.arguments.seconds)[0]
        return result


class Fetch(Produce):
    """Fetches recently written records."""

    def load(self, bench: Any, server: Any) -> dict[str, float]:
        made = bench.generate(server, **BATCHES, count=FILL_COUNT, seconds=0, in_flight=32)[0]
        end = FILL_COUNT * (made["records"] // made["requests"])
        result: dict[str, float] = bench.generate(
            server, **BATCHES, mode="fetch", setup="none", seconds=bench.arguments.seconds,
            **{"from": end * 3 // 4, "to": end})[0]
        return result


ROWS = {
    "produce-encrypted": ("16 KiB batches, 5 in flight, with encryption at rest", Produce()),
    "fetch-tail-encrypted": ("the newest 16 MiB again and again, with encryption at rest", Fetch()),
}
