"""PostgreSQL's server and its JDBC driver, for the comparisons of test/compat."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import glob
import os
import pathlib
import subprocess
import tempfile

from lib import leatd

JARS = pathlib.Path(__file__).resolve().parents[2] / "build" / "postgres-jars"
JDBC_VERSIONS = ("42.7.4", "42.7.8")  # the later one has parameters in its catalog queries


def run(*command, **options):
    """Returns the lines of a program that must succeed."""
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          timeout=600, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


def jdbc(version):
    """Returns the path of the driver's jar, which Maven fetches."""
    jar = JARS / f"postgresql-{version}.jar"
    if not jar.exists():
        run("mvn", "-q", "-B", "dependency:copy", f"-DoutputDirectory={JARS}",
            f"-Dartifact=org.postgresql:postgresql:{version}")
    return jar


@contextlib.contextmanager
def postgresql():
    """Runs a new server, and yields its port. The user postgres needs no password."""
    programs = pathlib.Path(max(glob.glob("/usr/lib/postgresql/*/bin/initdb"))).parent
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)
        port = leatd.free_port()
        options = {"cwd": folder, "user": "nobody" if os.getuid() == 0 else None}
        run(programs / "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8",
            "--locale=C", "--no-sync", **options)
        run(programs / "pg_ctl", "-D", "data", "-l", "log", "-w", "start", "-o",
            f"-p {port} -h 127.0.0.1 -c unix_socket_directories= -c timezone=UTC", **options)
        try:
            yield port
        finally:
            run(programs / "pg_ctl", "-D", "data", "-m", "immediate", "stop", **options)
