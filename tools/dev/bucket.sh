# A part of ./dev: tests tiered storage and Iceberg tables with real stores and readers.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

install_stores() {
    stores="$root/build/stores"
    if [ ! -x "$stores/bin/minio" ] || [ ! -x "$stores/bin/weed" ]; then
        have micromamba || die "this test needs micromamba (https://mamba.readthedocs.io)"
        micromamba create --yes --quiet --prefix "$stores" --override-channels \
            --channel conda-forge minio-server seaweedfs
    fi
}

run_iceberg_test() {
    if [ "${1:-}" = sample ]; then
        set -- -k each_type -k are_added -k promotes -k Manual
    else
        require javac mvn
        ICEBERG_JARS=$("$root/tools/jars/iceberg" "$root/build/compat")
        export ICEBERG_JARS
    fi
    install_stores
    provide build talk
    build dev leatd leat
    provide_python "$root/test/compat/requirements.txt"
    export LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" PYTHONPATH="$root/test"
    export AWS_EC2_METADATA_DISABLED=true LEAT_STORES="$stores"
    export LEAT_TABLE_KILLS="${LEAT_TABLE_KILLS:-100}"
    "$python" -B -W ignore::ResourceWarning \
        "$root/test/compat/iceberg_readers.py" -v "$@"
}

run_bucket_test() {
    install_stores
    provide build talk
    build dev leatd leat
    export LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" PYTHONPATH="$root/test"
    LEAT_STORES="$stores" "$python" -B "$root/test/compat/stores.py" -v "$@"
    [ $# -gt 0 ] || LEAT_LARGE=1 "$python" -B "$root/test/bucket/faults.py" -v
}

run_restore_test() {
    require javac
    install_stores
    provide build talk
    build dev leatd leat
    LEAT_KAFKA_JARS=$(controller_jars)
    export LEAT_KAFKA_JARS LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat"
    export LEAT_STORES="$stores" PYTHONPATH="$root/test"
    "$python" -B "$root/test/compat/restores.py" -v "$@"
}
