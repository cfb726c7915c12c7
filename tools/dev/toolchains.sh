# A part of ./dev: requires the toolchains that Debian lacks, and keeps the Python environment.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

# require PROGRAM...: ends the command unless each program is recent enough.
require() {
    for required in "$@"; do
        program=$required option=--version
        case $required in
        cc)
            program=${CC:-cc} option=-dumpversion name=GCC least=16
            case $("$program" --version 2>/dev/null) in *clang*) name=Clang least=22 ;; esac
            ;;
        cmake) name=CMake least=4.4 ;;
        go) name=Go least=1.27 option=version ;;
        java | javac) name=Java least=25 ;;
        mvn) name=Maven least=3.10 ;;
        node) name=Node.js least=26 ;;
        python3) name=Python least=$(cat "$root/.python-version") ;;
        *) die "require: no version is known for $required" ;;
        esac
        found=$("$program" "$option" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | head -n 1)
        [ -n "$found" ] || die "$command needs $name $least or later, but has found no $program"
        printf '%s\n' "$least" "$found" | sort --version-sort --check=quiet ||
            die "$command needs $name $least or later, but $program has version $found"
    done
}

# pip_install ENVIRONMENT REQUIREMENTS: installs exactly the packages that the file pins.
# .python-version names 3.14, because connectorx and pyiceberg have no build for 3.15.
pip_install() (
    interpreter="python$(cat "$root/.python-version")"
    installed="$1/$(echo "${2#"$root"/}" | tr / -)"
    mkdir -p "$root/build"
    exec 9>"$root/build/python.lock"
    flock 9
    cd "$root" || exit
    if ! [ -x "$1/bin/$interpreter" ]; then
        "$interpreter" --version >/dev/null 2>&1 ||
            die "$command needs Python ${interpreter#python}, but has found no $interpreter"
        "$interpreter" -m venv --clear "$1" || die "could not create the environment $1"
    fi
    ! cmp -s "$2" "$installed" || exit 0
    echo "dev: installing the Python packages of ${2#"$root"/}" >&2
    "$1/bin/python" -m pip install --quiet --disable-pip-version-check --only-binary :all: \
        --no-deps --requirement "$2" >&2 || die "pip could not install what ${2#"$root"/} names"
    cp "$2" "$installed"
)

# provide_python [REQUIREMENTS]: makes $python the environment of the tests and the linters. A long
# suite adds its own packages to it.
provide_python() {
    for requirements in "$root/test/requirements.txt" "$@"; do
        pip_install "$root/build/python" "$requirements" || exit 1
    done
    # shellcheck disable=SC2034  # the other parts use it
    python="$root/build/python/bin/python"
}
