# A part of ./dev: starts a cluster, and tests the Dockerfile, the compose files and the Helm chart.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

run_cluster() {
    require java mvn
    provide build console
    build release leatd
    LEAT_KAFKA_JARS=$(controller_jars)
    export LEAT_KAFKA_JARS
    exec "$python" "$root/tools/dev/cluster.py" "$root/build/release/leatd" "$root/build/cluster"
}

# Debian has neither helm nor a current Docker Compose.
install_deploy_tools() {
    tools="$root/build/deploy"
    PATH="$PATH:$tools/conda/bin:$root/build/python/bin:$tools/node_modules/.bin"
    if ! have helm || ! have docker-compose; then
        have micromamba ||
            die "deploy-test needs helm and docker-compose, or micromamba to fetch them"
        micromamba create --quiet --yes --prefix "$tools/conda" --override-channels \
            --channel conda-forge kubernetes-helm=4.2.0 docker-compose=5.5.1
    fi
    provide_python "$root/test/compat/requirements.txt"
    have dockerfile-utils || npm install --prefix "$tools" --no-audit --no-fund --ignore-scripts \
        dockerfile-utils@0.16.3
}

run_deploy_test() {
    provide talk lint
    build dev leatd leat
    export LEATD="$root/build/dev/leatd" LEAT="$root/build/dev/leat" PYTHONPATH="$root/test"
    export PYTHONDONTWRITEBYTECODE=1
    case ${1:-} in
    DockerfileTest*)
        [ "$(id -u)" -eq 0 ] || die "deploy-test: $1 needs root, to build in a Debian of its own"
        provide debootstrap
        export LEAT_IMAGE_FOLDER="$root/build/dockerfile"
        mkdir -p "$LEAT_IMAGE_FOLDER"
        # shellcheck disable=SC2016  # the inner shell expands the variables
        unshare --mount sh -ec 'mount -t tmpfs -o mode=755 tmpfs "$LEAT_IMAGE_FOLDER"; exec "$@"' \
            - "$python" "$root/test/deploy/dockerfile.py" -v "$@"
        ;;
    *)
        require java
        install_deploy_tools
        LEAT_KAFKA_JARS=$(controller_jars)
        export LEAT_KAFKA_JARS
        "$python" "$root/test/deploy/clusters.py" -v "$@"
        ;;
    esac
}
