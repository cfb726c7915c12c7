"""TLS benchmarks: the overhead per request, per connection and per login."""
# SPDX-License-Identifier: Apache-2.0
#
# A load is compared with the same load without TLS, plus the CPU time that `openssl speed` needs to
# encrypt as many bytes. Its MB/s are those of bench_tlslink, which encrypts for the generator. The
# aims are 1.25 times that CPU, 20 KB per idle connection, and 0.9 times the handshakes of s_server.
import pathlib
import socket
import ssl
import subprocess

import floors

COST = (("cpu_s_gb", "CPU s/GB", 3), ("mb_s", "MB/s", 1))
CONNECTIONS = 1000
BATCHES = {"record_bytes": 100, "batch_bytes": 16 << 10}
HELLO = bytes.fromhex("0000000a0012000000000001ffff")  # ApiVersions


def make_certificate(folder: pathlib.Path) -> None:
    """Writes key.pem and the self-signed cert.pem."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1",
                    "-keyout", "key.pem", "-out", "cert.pem"], cwd=folder, check=True,
                   capture_output=True)


class Secured:
    """leatd with a plaintext port, a TLS port and a self-signed certificate."""

    def serve(self, bench):
        bench.fresh_data()
        self.folder, self.port = bench.folder, bench.nats_port
        make_certificate(self.folder)
        config = self.folder / "tls.conf"
        config.write_text(f"""listen: none\nhttp: none
            kafka {{ listeners: "PLAINTEXT://127.0.0.1:{bench.port},SSL://127.0.0.1:{self.port}" }}
            tls {{ cert_file: "{self.folder}/cert.pem", key_file: "{self.folder}/key.pem" }}""",
                          encoding="ascii")
        return bench.start([bench.leatd_path, "--config", config, "--data",
                            str(self.folder / "data"), "--cores", "1"], True)[0]


class Load(Secured):
    """Runs the same load in plaintext and over TLS. `plain+aes` is the plaintext cost plus the time
    that `openssl speed` needs for the same number of bytes."""

    metrics = COST

    def __init__(self, **shape):
        self.shape = shape

    def measure(self, bench):
        if not bench.has_leatd:
            return {}
        server = self.serve(bench)
        link = subprocess.Popen([bench.tlslink_path, str(bench.link_port), str(self.port)],
                                stdout=subprocess.PIPE)
        try:
            link.stdout.readline()
            plain = self.load(bench, server)
            plain["cpu_s_gb"] += floors.aes_s_gb()
            return {"plain+aes": plain, "leatd": self.load(bench, server, port=bench.link_port)}
        finally:
            link.kill()
            link.wait()
            link.stdout.close()
            server.stop()

    def load(self, bench, server, **more):
        shape = {**self.shape, **more}
        if "from" not in shape:
            shape["warm"] = 1000
        return bench.generate(server, **shape, seconds=bench.arguments.seconds)[0]


class Fetch(Load):
    """Fetches recently written records."""

    def serve(self, bench):
        server = super().serve(bench)
        made = bench.generate(server, **BATCHES, count=4096, seconds=0, in_flight=32)[0]
        records = made["records"] // made["requests"]
        self.shape = {**BATCHES, "mode": "fetch", "setup": "none", "from": 3072 * records,
                      "to": 4096 * records}
        return server


class Idle(Secured):
    """Measures the memory of connections that are idle after one ApiVersions request."""

    metrics = (("kb", "KB/connection", 1),)

    def measure(self, bench):
        if not bench.has_leatd:
            return {}
        server = self.serve(bench)
        out = {}
        for side, port in ("plain", bench.port), ("leatd", self.port):
            sockets, before = self.open(port, 50), server.rss_mb()
            sockets += self.open(port, CONNECTIONS)
            out[side] = {"kb": (server.rss_mb() - before) * 1e3 / CONNECTIONS}
            for one in sockets:
                one.close()
        server.stop()
        return out

    def open(self, port, count):
        context = ssl.create_default_context(cafile=self.folder / "cert.pem")
        out = []
        for _ in range(count):
            client = socket.create_connection(("127.0.0.1", port))
            if port == self.port:
                client = context.wrap_socket(client, server_hostname="localhost")
            client.sendall(HELLO)
            if not client.recv(65536):
                raise ConnectionError("leatd has closed the connection")
            out.append(client)
        return out


class Handshakes(Secured):
    """One client reconnects repeatedly, to leatd and to `openssl s_server`."""

    metrics = (("per_s", "handshakes/s", 0),)

    def measure(self, bench):
        if not bench.has_leatd:
            return {}
        server = self.serve(bench)
        out = {"leatd": self.connect(bench, self.port)}
        server.stop()
        other = bench.launch(["openssl", "s_server", "-accept", f"127.0.0.1:{self.port}", "-cert",
                              str(self.folder / "cert.pem"), "-key", str(self.folder / "key.pem"),
                              "-www"], True)
        while "ACCEPT" not in other.log.read_text():
            if other.process.poll() is not None:
                raise bench.failed(other.last_words())
        out["s_server"] = self.connect(bench, self.port)
        other.stop()
        return out

    @staticmethod
    def connect(bench, port):
        done = subprocess.run([bench.tlslink_path, "0", str(port), str(bench.arguments.seconds)],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise bench.failed(done.stderr)
        return {"per_s": float(done.stdout)}


ROWS = {
    "produce-64k-tls": ("1 KiB records, 64 KiB batches, 5 in flight, over TLS",
                        Load(record_bytes=1 << 10, batch_bytes=64 << 10, in_flight=5)),
    "fetch-tail-tls": ("the newest 16 MiB again and again, 1 MiB answers, over TLS",
                       Fetch()),
    "idle-tls": ("1,000 connections of Kafka clients that wait, over TLS", Idle()),
    "handshakes": ("new connections over TLS, one after the other", Handshakes()),
}
