# A part of ./dev: builds the programs of ctest's suites, runs them, and prints the result.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

# run_ctest PRESET [ARGS]: tools/suites/suites_cmake.py gives each test its share of the slots.
run_ctest() {
    preset=$1
    shift
    results="$root/build/$preset/results.xml"
    rm -f "$results"
    code=0
    ctest --test-dir "$root/build/$preset" -j $((12 * jobs)) --output-on-failure --progress \
        --no-tests=error --no-label-summary --output-junit "$results" "$@" || code=$?
    [ ! -e "$results" ] || "$python" -B "$root/tools/suites/ci.py" result "$results"
    return "$code"
}

# provide_tests NEED...: the packages and clients of ctest's suites.
provide_tests() {
    provide build unit_tests talk "$@"
    mkdir -p "$root/build"
    unpack_other_programs
    install_test_clients
}

# Without a choice of tests, only the quick tier is built and run.
run_tests() {
    targets=
    case " $* " in
    " all "*) shift ;;
    *" -R"* | *" -L"* | *" -I"* | *" --tests-regex"* | *" --label-regex"* | *" --rerun-failed"*) ;;
    " -"* | "  ")
        targets=programs_quick
        set -- -L '^quick$' "$@"
        ;;
    *) die "test: expected 'all' or options of ctest, such as -R $1" ;;
    esac
    [ -n "$only_lists" ] || echo "dev: step 1 of 3: checking the packages and clients"
    if [ -n "$targets" ]; then
        provide_tests layout browser
    else
        provide_tests layout browser postgres
    fi
    echo "dev: step 2 of 3: building into build/dev"
    build dev $targets || die "FAILED: the build has errors, so no test was run"
    echo "dev: step 3 of 3: running the tests"
    run_ctest dev "$@"
}

# Exports a new LEAT_SEED, unless the caller has chosen one.
draw_seed() {
    LEAT_SEED=${LEAT_SEED:-$(($(od -An -N3 -tu4 /dev/urandom) + 1))}
    export LEAT_SEED
}

run_explore() {
    draw_seed
    export LEAT_SEEDS="${LEAT_SEEDS:-10}"
    run_tests -L '^seeded$' "$@" || die "explore: LEAT_SEED=$LEAT_SEED ./dev explore repeats this"
    echo "dev: the seed $LEAT_SEED found nothing"
}

# The sample has the suites that test/SUITES marks for CI's sanitizer.
run_sanitized() {
    sanitizer=$1
    shift
    labels='^(unit|talk|fuzz|asan)$' targets=
    if [ "${1:-}" = sample ]; then
        shift
        labels='^asan$' targets=programs_asan
    fi
    provide_tests fuzz postgres
    [ "$sanitizer" != tsan ] || build dev leat
    build "$sanitizer" $targets
    run_ctest "$sanitizer" -L "$labels" "$@"
}

run_coverage() {
    provide unit_tests
    build coverage
    find "$root/build/coverage" -name '*.gcda' -delete
    run_ctest coverage -L '^unit$' --quiet || die "coverage: a test failed"
    "$python" "$root/tools/coverage.py" "$root" "$root/build/coverage"
}

run_cost() {
    provide_tests layout browser postgres
    build dev
    exec "$python" "$root/tools/suites/suites_run.py" cost "$@"
}
