"""Builds the archive, and has the shell scripts that use it on a clean system."""
# SPDX-License-Identifier: Apache-2.0
from lib.package.roots import ROOT
from lib.package.roots import run

# These scripts need only a POSIX shell, so that they also run under BusyBox.
PRELUDE = """
start() {
    "$@" >>leatd.log 2>&1 &
    server=$!
    until leat topic list >/dev/null 2>&1; do kill -0 $server || { cat leatd.log; exit 1; }; done
}
stop() { kill $server; wait $server; }
becomes() {
    for attempt in $(seq 600); do
        [ "$(leat sql --format csv "$1" | tail -n 1 | tr -d '\\r')" = "$2" ] && return
        sleep 0.2
    done
    echo "$1 does not give $2"; leat sql "$1"; leat sql "SELECT * FROM sys.queries"; exit 1
}
"""
# A view whose later retractions must equal its present results in every bit.
FILL = PRELUDE + r"""
start leatd
leat topic create greetings
leat produce greetings --quiet 'hello from Kafka'
[ "$(leat consume greetings --exit --quiet)" = 'hello from Kafka' ]
leat topic create items --set cleanup.policy=compact
leat sql 'CREATE SOURCE items (id INT PRIMARY KEY, price REAL)'
leat sql 'CREATE MATERIALIZED VIEW total AS
          SELECT count(*) AS n, sum(round(price * 1.5, 2)) AS v FROM items'
for n in $(seq 100 199); do echo "$n={\"id\": $n, \"price\": 1.${n#1}}"; done |
    leat produce items --quiet --fmt '%k=%v\n'
becomes 'SELECT n FROM total' 100
stop
"""
RETRACT = PRELUDE + r"""
start leatd
[ "$(leat consume greetings --exit --quiet)" = 'hello from Kafka' ]
for n in $(seq 101 199); do echo "$n={\"id\": $n, \"price\": 0}"; done |
    leat produce items --quiet --fmt '%k=%v\n'
becomes 'SELECT v FROM total' 1.5
stop
"""


def archive(architecture):
    return run(ROOT / "dev", "package", architecture).split()[-1]
