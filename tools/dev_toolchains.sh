# A part of ./dev: requires the toolchains of the linters and the long suites.
# SPDX-License-Identifier: Apache-2.0
#
# ./dev run and ./dev test must not use this file, because they need only Debian's packages.
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

# require PROGRAM...: ends the command unless each program is recent enough.
require() {
    for required in "$@"; do
        case $required in
        go) least=1.27 option=version ;;
        java | javac) least=25 option=--version ;;
        mvn) least=3.10 option=--version ;;
        node) least=26 option=--version ;;
        *) die "require: no version is known for $required" ;;
        esac
        found=$("$required" "$option" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | head -n 1)
        printf '%s\n' "$least" "${found:-0}" | sort --version-sort --check=quiet ||
            die "$command needs $required $least or later, and has found ${found:-none}"
    done
}

# pip_install FOLDER PACKAGE...: into an environment with the Python that .python-version names.
# That is 3.14, because connectorx and pyiceberg have no build for 3.15.
pip_install() {
    environment=$1
    shift
    interpreter="python$(cat "$root/.python-version")"
    if ! [ -x "$environment/bin/$interpreter" ]; then
        have "$interpreter" || die "$command needs $interpreter"
        (cd "$root" && "$interpreter" -m venv --clear "$environment")
    fi
    "$environment/bin/pip" install --quiet --disable-pip-version-check "$@"
}
