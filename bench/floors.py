"""Floors for the loads of real tools, which cannot talk to bench_floor themselves."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import re
import subprocess
import time
from typing import Any

MIB = 1 << 20
FETCH_FILE_BYTES = 64 * MIB


def aes_s_gb() -> float:
    """Returns the CPU time that OpenSSL needs to encrypt a gigabyte in TLS records."""
    done = subprocess.run(["openssl", "speed", "-mr", "-seconds", "1", "-evp", "aes-128-gcm",
                           "-bytes", "16384"], capture_output=True, text=True, check=True)
    return 1e9 / float(re.findall(r"^\+F:.*:([0-9.]+)$", done.stdout, re.M)[0])


def loopback_bytes() -> int:
    """Returns the traffic of the run's network namespace so far."""
    return int(re.findall(r"\blo:\s*(\d+)", pathlib.Path("/proc/net/dev").read_text())[0])


def cpu_s_gb(bench: Any, options: list[str], **shape: Any) -> float:
    server = bench.floor(*options, pinned=False)
    found = bench.generate(server, peer="floor", pinned=False, seconds=1, **shape)[0]
    server.stop()
    (bench.folder / "floor.data").unlink(missing_ok=True)
    return float(found["cpu_s_gb"])


def produce_s_gb(bench: Any, batch_bytes: int) -> float:
    return cpu_s_gb(bench, ["--mode", "ring"], record_bytes=1024, batch_bytes=batch_bytes,
                    in_flight=5, warm=200)


def fetch_s_gb(bench: Any) -> float:
    path = bench.fetch_file(FETCH_FILE_BYTES)
    return cpu_s_gb(bench, ["--mode", "fetch", "--file", str(path), "--bytes", str(MIB)],
                    mode="fetch")


def of_traffic(found: dict[str, Any], s_gb: float) -> dict[str, float]:
    """Returns the CPU time of a floor that moves as many bytes as the measured load did."""
    return {"cpu_s_m": found["wire_bytes"] * s_gb / found["records"] / 1e3}


def disk(bench: Any, reads: bool = False) -> tuple[dict[str, float], dict[str, float]]:
    """Returns the rates at which dd writes a new file and reads it, past the page cache."""
    def rate(*command: str) -> dict[str, float]:
        began_s = time.monotonic()
        subprocess.run([*command, "bs=1M"], capture_output=True, check=False)
        return {"mb_s": path.stat().st_size / 1e6 / (time.monotonic() - began_s)}

    path = bench.folder / "dd.data"
    os.sync()
    written = rate("timeout", "-s", "INT", str(bench.arguments.seconds), "dd", "if=/dev/zero",
                   f"of={path}", "oflag=direct")
    read = rate("dd", f"if={path}", "of=/dev/null", "iflag=direct") if reads else {}
    path.unlink()
    return written, read


def sync_s(bench: Any) -> float:
    """Returns the mean time of a write of 4 KiB and its sync, in a file that has its blocks."""
    probe = bench.folder / "fsync.data"
    found = bench.generate(None, mode="fsync", file=probe, seconds=bench.arguments.seconds,
                           pinned=False)[0]
    probe.unlink()
    return float(found["seconds"] / found["requests"])
