# A part of ./dev: the commands of the suites that need more than ctest and Debian's packages.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

usage_of_suites() {
    cat <<'HELP'

Suites, which test/SUITES assigns to CI or to the rotation:
  asan [CTEST ARGS]        unit and talk tests under AddressSanitizer and UBSan
  asan sample              only those that CI runs under them
  tsan [CTEST ARGS]        the talk tests, and the unit tests with threads, under ThreadSanitizer
  fuzz [SECONDS] [TARGET]  run every fuzz target (or one) for SECONDS each, 60 unless told
  coverage                 run the unit tests and print the lines covered, by room
  measure [CTEST ARGS]     the tests' bounds on durations and CPU time; needs an idle machine
  explore [CTEST ARGS]     the randomized tests and simulations with a new seed, or with LEAT_SEED
  model [SEEDS]            the simulation's workload "streams" alone: 2,000 histories unless told
  simulate [COUNT]         histories of the server simulation with new seeds: 2,000 unless told
  simulate seed N          print one history of that simulation
  planted [NAME...]        check that the simulation finds faults that are put into the server
  query-soak [KILLS]       continuous queries across 100 kills unless told, a power cut at each
                           write, and state ten times larger than memory
  leaf-soak [FAULTS]       mirrors and sources across a leaf connection: 24 faults unless told, for
                           each of five pairs of leatd, clusters and nats-server, which Go builds
  churn [MINUTES]          objects of all protocols come and go on three nodes, for an hour unless
                           told; memory, descriptors, disk use and latency must stay flat
  soak [FAULTS] [PART]     random faults, 24 unless told, for three nodes under load; the parts are
                           kafka and streams, whose clients Go builds with nats.go
  both-modes [NAMES]       the tests of a single server against a founded cluster of three nodes;
                           the name sample takes a few from each area
  cluster-test [TEST]      leatd as a member of a real Kafka cluster, fetched with Maven
  cluster-sample           a part of both that takes minutes; without java it says so and is fine
  cluster-idle [COUNT]     the CPU time of a replicated record beside 5,000 idle partitions
  controller-record        record the exchanges with Kafka's controller again, with which the
                           simulation's controller is compared; fails if they have changed
  compat [KAFKA VERSION]   Apache Kafka's own tools, fetched with Maven, and the nats tool against
                           leatd
  compare [ROUNDS]         commands of the nats tool and random JetStream calls, to leatd and to a
                           nats-server 2.15, which Go builds
  schemas-test             Confluent's serializers, fetched with pip, with leatd's schema registry
  sql-test [TEST]          queries, functions and their output beside DuckDB and real clients,
                           fetched with pip
  flink-test               the same windows, joins and ranks in leatd and in Flink, fetched with
                           Maven
  bucket-test [TEST]       tiered storage and its manual against MinIO and SeaweedFS, which
                           micromamba fetches from conda-forge
  restore-test [TEST]      the manual's restore procedures with tiered topics on MinIO, for one
                           server and for a cluster whose controllers Maven fetches
  iceberg-test [TEST]      Iceberg tables after 100 kills, read by pyiceberg, DuckDB and Iceberg's
                           Java library, which pip and Maven fetch; and their manual against MinIO.
                           TEST can be "sample", which is short and needs no Java
  docs-test [TEST]         run all examples of the quick start and the task pages, with Go, Java,
                           Kafka and nats-server; read masked records with Java and nats.go
  deploy-test [TEST]       lint the Dockerfile, the compose files and the Helm chart, and found a
                           cluster in each way; the test DockerfileTest builds in a clean Debian
  life                     install packages, image and sources, use, upgrade and remove them
  systems-test [TEST]      the README's commands in a fresh clone, and the archive on a clean
                           Debian 12 and 13
  arm-test                 the archive and the store's tests under QEMU, with pages of 16 KiB
  podman-test              build the Dockerfile with Podman, and run its image
HELP
}

# build_release COMMIT: the leatd of a release, from git, as build/COMMIT/build/leatd.
build_release() {
    old="$root/build/$1"
    [ -f "$old/CMakeLists.txt" ] ||
        { mkdir -p "$old" && git -C "$root" archive "$1" | tar -x -C "$old"; }
    cmake -S "$old" -B "$old/build" -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS=-w \
        -DWITH_CONSOLE=ON >/dev/null
    ninja -C "$old/build" leatd
}

# The tests see mounts and processes of their own, which end with them, also when they are killed.
run_life() {
    [ "$(id -u)" -eq 0 ] || die "life: needs root, to install packages in a folder of its own"
    provide life
    unshare --mount --pid --net --fork true ||
        die "life: this machine lets nobody mount: the installation was not tested"
    mkdir -p "$root/build/life"
    unshare --mount --pid --fork --kill-child --mount-proc \
        "$python" "$root/test/package/life.py" "$@" &
    child=$!
    trap 'kill -KILL "$child"' HUP INT TERM
    status=0
    wait "$child" || status=$?
    rmdir "$root/build/life"
    return "$status"
}

# run_on_systems NEED SCRIPT [TEST...]
run_on_systems() {
    [ "$(id -u)" -eq 0 ] || die "$command: needs root, to run a Debian of its own"
    provide systems "$1"
    script=$2
    shift 2
    PYTHONPATH="$root/test" "$python" -B "$root/$script" -v "$@"
}

run_compat() {
    require java mvn
    provide build talk
    build release leatd
    "$root/tools/compat" "$root/build/release/leatd" "$root/build/compat" "$@"
    if have go; then
        compare_tool "$root/build/release/leatd"
    else
        echo "not compared, for want of go: the commands of the nats tool"
    fi
}

# provide_cluster [PRESET]: what tests with a real Kafka cluster need.
provide_cluster() {
    preset=${1:-release}
    require java mvn
    provide build talk
    build "$preset" leatd leat
    KAFKA_JARS=$("$root/tools/kafka_jars" "$root/build/compat")
    export KAFKA_JARS LEATD="$root/build/$preset/leatd" LEAT="$root/build/$preset/leat"
    LEAT_KAFKA_JARS=$(controller_jars)
    export LEAT_KAFKA_JARS PYTHONDONTWRITEBYTECODE=1
    export PYTHONPATH="$root/test:$root/test/compat:$root/test/cluster"
}

provide_nats_tool() {
    require go
    install_nats_tools
    export LEAT_NATS_TOOL="$root/build/nats-server-2.15/nats"
}

run_cluster_test() {
    provide_cluster
    [ $# -gt 0 ] || set -- cluster replicas rolling shares subjects joined moves continuous \
        repaired founded configured agreed upgraded finalized procedures recovery credentials \
        near versions
    # upgraded.SamplesTest needs no release.
    case " $* " in *" upgraded "* | *" upgraded."[!S]* | *" versions"*)
        [ -n "${LEAT_PREVIOUS:-}" ] || build_release 6fe51a9c
        export LEAT_PREVIOUS="${LEAT_PREVIOUS:-$root/build/6fe51a9c/build/leatd}"
        ;;
    esac
    case " $* " in *" cluster"* | *" finalized"*)
        KAFKA_43_JARS=$("$root/tools/kafka_jars" "$root/build/compat" 4.3.0)
        export KAFKA_43_JARS
        ;;
    esac
    case " $* " in *" finalized"*)
        build_release 1ba827e1
        LEAT_04_JARS=$("$root/build/1ba827e1/tools/controller_jars" "$root/build/1ba827e1")
        KAFKA_NEXT_JARS=$KAFKA_JARS
        KAFKA_JARS=$KAFKA_43_JARS
        export LEAT_04="$root/build/1ba827e1/build/leatd" LEAT_04_JARS KAFKA_NEXT_JARS
        ;;
    esac
    case " $* " in *" versions "*)
        for script in upgrade/previous.py upgrade/check.py; do
            PYTHONPATH="$root/test" "$python" "$root/test/$script" -v
        done
        ;;
    esac
    case " $* " in *" procedures"*) provide_nats_tool ;; esac
    case " $* " in *" agreed"*) unpack_other_programs ;; esac
    "$python" -m unittest -v "$@"
}

# The sample needs no client that is written in C, no browser and no program of Go.
run_both_modes() {
    require javac
    provide_cluster dev
    install_test_clients
    if [ "$*" != sample ]; then
        require go
        provide unit_tests postgres browser
        unpack_other_programs
        install_nats_tools
        build dev
        export LEAT_NATS_SERVER="$root/build/nats-server-2.15/nats-server"
        export LEAT_NATS_TOOL="$root/build/nats-server-2.15/nats"
    fi
    mkdir -p "$root/build/both-modes"
    cd "$root/build/both-modes" || exit
    LEAT_SEED="${LEAT_SEED:-1}" PYTHONPATH="$root/test" "$python" "$root/test/modes/run.py" "$@"
}

run_soak() {
    case ${2:-kafka} in
    kafka | streams) ;;
    *) die "soak: '$2' is neither kafka nor streams" ;;
    esac
    [ "${2:-}" = kafka ] || require go
    provide_cluster
    draw_seed
    [ "${2:-}" = streams ] || "$python" "$root/test/compat/soak.py" "${1:-24}"
    [ "${2:-}" != kafka ] || return 0
    export LEAT_STREAMS_CLIENT="$root/build/compat/streams"
    go build -C "$root/test/compat/streams" -buildvcs=false -o "$LEAT_STREAMS_CLIENT"
    "$python" "$root/test/compat/soak_streams.py" "${1:-24}"
}

run_churn() {
    provide_cluster
    "$python" "$root/test/compat/churn.py" "${1:-60}"
}

run_model() {
    export LEAT_SIM_WORKLOAD=streams LEAT_SIM_ALONE=1
    run_simulate "$@"
}

run_simulate() {
    provide build unit_tests
    build dev sim_server_test
    program="$root/build/dev/test/sim/sim_server_test"
    if [ "${1:-}" = seed ]; then
        LEAT_TEST_LOG=1 LEAT_SEED="${2:?name a seed}" "$program" 2>&1
        return
    fi
    draw_seed
    share=$(((${1:-2000} + jobs - 1) / jobs))
    echo "dev: running the seeds $LEAT_SEED to $((LEAT_SEED + share * jobs - 1))"
    # The processes share a file with the next seed and the counts.
    LEAT_SIM_STATE=$(mktemp)
    export LEAT_SIM_STATE
    trap 'rm -f "$LEAT_SIM_STATE"' EXIT
    seq "$jobs" | LEAT_SEEDS=$share xargs -P "$jobs" -n 1 "$program" ||
        die "$command: LEAT_SEED=$LEAT_SEED ./dev $command $* repeats this"
}

run_planted() {
    provide build unit_tests
    build dev sim_server_test
    "$python" "$root/tools/suites/planted.py" "$root/build/dev" "$@"
}

run_leaf_soak() {
    require go
    provide talk
    build dev leatd
    install_nats_tools
    export LEATD="$root/build/dev/leatd" PYTHONPATH="$root/test" PYTHONDONTWRITEBYTECODE=1
    export LEAT_NATS_SERVER="$root/build/nats-server-2.15/nats-server"
    LEAT_REMOTE_FAULTS="${1:-24}" "$python" "$root/test/nats/jetstream_remote_faults.py"
}

run_query_soak() {
    provide build unit_tests talk postgres
    build dev leatd continuous_power_test
    LEAT_CUT_STRIDE=1 "$root/build/dev/src/sql/continuous/continuous_power_test"
    export LEATD="$root/build/dev/leatd" PYTHONPATH="$root/test" PYTHONDONTWRITEBYTECODE=1
    LEAT_KILLS="${1:-100}" "$python" "$root/test/sql/generated.py" -v
    LEAT_KILLS="${1:-100}" "$python" "$root/test/sql/postgres_sink.py" -v -k kills
    LEAT_LARGE=1 "$python" "$root/test/sql/large.py" -v
    LEAT_LARGE=1 "$python" "$root/test/sql/postgres_tables.py" -v WaitingTest
}

run_cluster_idle() {
    provide_cluster
    "$python" "$root/test/compat/idle.py" "$@"
}

# The sample has a fixed seed, because CI asks whether a change is to blame; ./dev soak draws new
# faults. Then coordinators move between Kafka's broker and leatd.
run_cluster_sample() {
    if ! have java || ! have mvn; then
        echo "dev: not tried, for want of java and mvn: leatd in a real Kafka cluster"
        return 0
    fi
    provide_cluster dev
    LEAT_SEED="${LEAT_SEED:-1610008447}" "$python" "$root/test/compat/soak.py" 20
    "$python" -m unittest -v cluster.CoordinatorTest founded.SampleTest
    if ! have go; then
        echo "dev: not tried, for want of go: the manual's procedures"
        return 0
    fi
    provide_nats_tool
    "$python" -m unittest -v procedures.SampleTest
}

run_controller_record() {
    require java
    jars=$(controller_jars)
    build dev sim_controller_test
    PYTHONPATH="$root/test" PYTHONDONTWRITEBYTECODE=1 "$python" \
        "$root/test/compat/controller_record.py" "$jars" \
        "$root/build/dev/test/sim/sim_controller_test"
}

run_flink_test() {
    require javac mvn
    provide talk
    build dev leatd
    jars=$("$root/tools/jars/flink" "$root/build/compat")
    FLINK_JARS="$jars" LEATD="$root/build/dev/leatd" PYTHONPATH="$root/test" \
        PYTHONDONTWRITEBYTECODE=1 "$python" "$root/test/compat/flink.py" -v
}

run_schemas_test() {
    provide talk # the preset dev has the tests' clients
    build dev leatd leat
    provide_python "$root/test/compat/requirements.txt"
    export LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" PYTHONPATH="$root/test"
    export PYTHONDONTWRITEBYTECODE=1
    "$python" -W ignore::ResourceWarning "$root/test/compat/schemas.py" -v "$@"
    [ $# -gt 0 ] ||
        "$python" -W ignore::ResourceWarning "$root/test/compat/masked_schemas.py" -v
}

run_sql_test() {
    require java mvn go
    provide talk lint postgres
    build dev leatd leat
    provide_python "$root/test/compat/requirements.txt"
    pip_install "$root/build/dbt" "$root/test/compat/requirements-dbt.txt"
    export LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" PYTHONPATH="$root/test"
    for script in "$root/test/compat/sql_${1:-}"*.py; do
        "$python" -B -W ignore::ResourceWarning "$script" -v
        case $script in */sql_drivers.py | */sql_dbt.py)
            provide_cluster dev
            export PYTHONPATH="$root/test"
            templates="$root/build/sql-templates"
            rm -rf "$templates" && mkdir "$templates"
            LEAT_TEST_CLUSTER=founded LEAT_TEMPLATES="$templates" \
                "$python" -B -W ignore::ResourceWarning "$script" -v
            ;;
        esac
    done
}

# Builds nats-server and the nats tool with Go, because Debian's are too old.
install_nats_tools() {
    for program in nats-server/v2@v2.15.1 natscli/nats@v0.5.1; do
        GOBIN="$root/build/nats-server-2.15" GOFLAGS=-buildvcs=false \
            go install "github.com/nats-io/$program"
    done
}

# docs_python SCRIPT [ARGS]: runs a script of test/docs with the programs of the preset dev.
docs_python() {
    provide talk
    build dev leatd leat
    (cd "$root/test/docs" && LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" \
        PYTHONPATH="$root/test" PYTHONDONTWRITEBYTECODE=1 "$python" "$@")
}

run_docs_test() {
    require go javac mvn
    provide lint
    install_nats_tools
    KAFKA_JARS=$("$root/tools/kafka_jars" "$root/build/compat")
    LEAT_KAFKA_JARS=$(controller_jars)
    export KAFKA_JARS LEAT_KAFKA_JARS
    export LEAT_NATS_TOOLS="$root/build/nats-server-2.15"
    docs_python pages.py -v "$@"
    [ $# -gt 0 ] || docs_python ../compat/masked_clients.py -v
}

# compare_tool LEATD: the commands of the nats tool, to it and to a nats-server.
compare_tool() {
    install_nats_tools
    export LEATD="$1" PYTHONPATH="$root/test" PYTHONDONTWRITEBYTECODE=1
    export LEAT_NATS_SERVER="$root/build/nats-server-2.15/nats-server"
    export LEAT_NATS_TOOL="$root/build/nats-server-2.15/nats"
    "$python" "$root/test/nats/tool.py"
}

# Without a number of rounds they are the same each time, as CI asks whether a change is to blame,
# and take two minutes at most; with a number they are new ones.
run_compare() {
    require go
    provide talk
    build dev leatd
    compare_tool "$root/build/dev/leatd"
    LEAT_ROUNDS="${1:-400}" LEAT_SECONDS="$([ $# -gt 0 ] && echo inf || echo 120)" \
        LEAT_SEED="${LEAT_SEED:-$([ $# -gt 0 ] || echo 1)}" \
        "$python" "$root/test/nats/jetstream_compare.py"
}

run_fuzz() {
    seconds=${1:-60}
    only=${2:-}
    case $seconds in
    '' | *[!0-9]*) die "fuzz: '$seconds' is not a number of seconds" ;;
    esac
    provide fuzz
    build asan
    found=
    failed=
    for program in "$root"/build/asan/src/*/*_fuzz "$root"/build/asan/src/*/*/*_fuzz; do
        [ -x "$program" ] || continue
        target=$(basename "$program")
        [ -z "$only" ] || [ "$only" = "$target" ] || [ "$only" = "${target%_fuzz}" ] || continue
        found=yes
        echo "== $target: $seconds s"
        LEAT_SEED=${LEAT_SEED:-0} "$root/tools/fuzz_one.sh" "$program" "$seconds" ||
            failed="$failed $target"
    done
    [ -n "$found" ] || die "fuzz: no target${only:+ called $only}"
    [ -z "$failed" ] || die "fuzz: these targets have failed:$failed"
}

# tools/suites/suites.py checks that the table has a row for each of these commands.
run_suite() {
    suite=$1
    shift
    case $suite in
    life) run_life "$@" ;;
    systems-test) run_on_systems systems test/package/systems.py "$@" ;;
    arm-test) run_on_systems arm test/package/arm.py "$@" ;;
    podman-test) run_on_systems engine test/package/engine.py "$@" ;;
    measure) run_tests -C measure -L '^measure$' "$@" ;;
    explore) run_explore "$@" ;;
    compat) run_compat "$@" ;;
    deploy-test) run_deploy_test "$@" ;;
    cluster-test) run_cluster_test "$@" ;;
    both-modes) run_both_modes "$@" ;;
    soak) run_soak "$@" ;;
    churn) run_churn "$@" ;;
    model) run_model "$@" ;;
    simulate) run_simulate "$@" ;;
    planted) run_planted "$@" ;;
    leaf-soak) run_leaf_soak "$@" ;;
    query-soak) run_query_soak "$@" ;;
    cluster-idle) run_cluster_idle "$@" ;;
    cluster-sample) run_cluster_sample ;;
    controller-record) run_controller_record ;;
    flink-test) run_flink_test ;;
    schemas-test) run_schemas_test "$@" ;;
    bucket-test) run_bucket_test "$@" ;;
    restore-test) run_restore_test "$@" ;;
    iceberg-test) run_iceberg_test "$@" ;;
    sql-test) run_sql_test "$@" ;;
    docs-test) run_docs_test "$@" ;;
    compare) run_compare "$@" ;;
    fuzz) run_fuzz "$@" ;;
    coverage) run_coverage ;;
    asan) run_sanitized asan "$@" ;;
    tsan) run_sanitized tsan "$@" ;;
    *) die "unknown command '$suite'; ./dev help lists the commands" ;;
    esac
}
