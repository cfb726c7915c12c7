# A part of ./dev: finds the Debian packages that a command lacks, and installs them.
# SPDX-License-Identifier: Apache-2.0
#
# Each need names what to look for, and the package that provides it.
# shellcheck shell=sh disable=SC2154  # ./dev sets the variables

need_command() {
    have "$1" || missing="$missing $2"
}

need_header() {
    for folder in /usr/include /usr/local/include /usr/include/*-linux-gnu; do
        [ -e "$folder/$1" ] && return 0
    done
    have cc && echo "#include <$1>" | cc -E -x c - >/dev/null 2>&1 && return 0
    missing="$missing $2"
}

# need_toolchains PROGRAM...: Debian's are too old, so ./dev cannot install these.
need_toolchains() {
    [ -n "$only_lists" ] || require "$@"
}

# need_file PATTERN PACKAGE: programs of administrators are not on everybody's path.
need_file() {
    # shellcheck disable=SC2086  # a pattern
    ls $1 >/dev/null 2>&1 || missing="$missing $2"
}

need_fuzzer_runtime() {
    have clang-22 && ls "$(clang-22 -print-resource-dir)"/lib/linux/libclang_rt.fuzzer-*.a \
        >/dev/null 2>&1 || missing="$missing libclang-rt-22-dev"
}

need_for_build() {
    need_toolchains cc cmake python3
    need_command ninja ninja-build
    need_command pkg-config pkg-config
    need_header stdio.h libc6-dev
    need_header zstd.h libzstd-dev
    need_header lz4.h liblz4-dev
    need_header snappy-c.h libsnappy-dev
    need_header zlib.h zlib1g-dev
    need_header roaring/roaring.h libroaring-dev
    need_header crypt.h libcrypt-dev
    need_header openssl/ssl.h libssl-dev
    need_header sodium.h libsodium-dev
    need_header unicase.h libunistring-dev
    need_header sqlite3.h libsqlite3-dev
    need_header curl/curl.h libcurl4-openssl-dev
    need_header postgresql/libpq-fe.h libpq-dev
}

need_for_console() {
    need_toolchains node
}

# The environment with the clients and the linters, which provide() fills.
need_for_python() {
    needs_python=1
}

need_for_leat() {
    need_for_build
    need_header librdkafka/rdkafka.h librdkafka-dev
    need_header histedit.h libedit-dev
}

# Snappy needs the C++ library, and a cross build the runtime of GCC, which that package brings.
cxx_package() {
    version=$(apt-cache depends gcc | sed -n 's/^ *Depends: gcc-\([0-9]*\)$/\1/p')
    echo "libstdc++-$version-dev"
}

need_for_package() {
    need_for_leat
    need_file "/usr/lib/gcc/*/*/libstdc++.a" "$(cxx_package)"
    need_command git git
    need_command dpkg-shlibdeps dpkg-dev
}

need_for_image() {
    need_for_package
    need_command clang-22 clang-22
    case $(dpkg --print-architecture) in
    amd64) need_command aarch64-linux-gnu-ld binutils-aarch64-linux-gnu ;;
    arm64) need_command x86_64-linux-gnu-ld binutils-x86-64-linux-gnu ;;
    *) die "image: build it on amd64 or arm64" ;;
    esac
}

need_for_debootstrap() {
    need_command debootstrap debootstrap
}

need_for_systems() {
    need_for_debootstrap
    need_command git git
    need_command ip iproute2
}

need_for_arm() {
    need_command qemu-system-aarch64 qemu-system-arm
    need_command cpio cpio
    need_file /sbin/mke2fs e2fsprogs
}

need_for_engine() {
    need_command podman podman
    need_command runc runc
    need_command crun crun
}

need_for_life() {
    need_for_image
    need_for_filter
    need_for_debootstrap
    need_command lintian lintian
    need_command unshare util-linux
    need_command ip iproute2
}

need_for_unit_tests() {
    need_for_leat
    need_for_filter
    need_header cmocka.h libcmocka-dev
    need_command mold mold
}

need_for_fuzz() {
    need_for_leat
    need_command clang-22 clang-22
    need_fuzzer_runtime
}

need_for_layout() {
    need_command ctags universal-ctags
}

need_for_format() {
    need_command git git
    need_command clang-format-22 clang-format-22
}

need_for_check() {
    need_for_unit_tests
    need_for_layout
    need_for_format
    need_command clang-tidy-22 clang-tidy-22
}

need_for_lint() {
    need_for_python
    need_command shellcheck shellcheck
    need_toolchains node
}

need_for_talk() {
    need_for_unit_tests
    need_command kcat kcat
    need_command openssl openssl
    need_command curl curl
    need_command jq jq
    need_command xz xz-utils
    need_command mosquitto_pub mosquitto-clients
    need_header librdkafka/rdkafka.h librdkafka-dev
    need_header nats/nats.h libnats-dev
    need_file "/usr/lib/*/libdlt.so.2" libdlt2 # these two are for the unpacked Mosquitto
    need_file "/usr/lib/*/libwrap.so.0" libwrap0
    need_command psql postgresql-client
    need_toolchains node
    need_file /usr/sbin/krb5kdc krb5-kdc
    need_file /usr/sbin/kadmin.local krb5-admin-server
    need_command kinit krb5-user
    need_file "/usr/lib/*/sasl2/libgssapiv2.so" libsasl2-modules-gssapi-mit
    need_command make make
    need_command ip iproute2
    need_command unshare util-linux
}

# The system call filter of the service, under which the tests run the server.
need_for_filter() {
    need_for_python
    need_command systemd-analyze systemd
    need_file "/usr/lib/*/libseccomp.so.2" libseccomp2
}

# The server that sinks write to, and whose responses the PostgreSQL listener is compared with.
need_for_postgres() {
    need_file "/usr/lib/postgresql/*/bin/initdb" postgresql
}

# The MQTT server and the clients of the benchmarks.
need_for_mosquitto() {
    need_file /usr/sbin/mosquitto mosquitto
    need_command mosquitto_pub mosquitto-clients
}

need_for_browser() {
    need_command chromium chromium
}

# provide NEED...: installs what the named needs miss. It never asks, not even for a password.
provide() {
    missing='' needs_python=''
    for need in "$@"; do "need_for_$need"; done
    # shellcheck disable=SC2086  # the list of packages is meant to be split
    packages=$(printf '%s\n' $missing | sort -u | paste -s -d ' ' -)
    if [ -n "$only_lists" ]; then
        [ -z "$packages" ] || echo "$packages"
        exit 0
    fi
    [ -z "$needs_python" ] || provide_python
    [ -n "$packages" ] || return 0
    line="apt-get install -y --no-install-recommends $packages"
    have apt-get ||
        die "install this system's equivalents of these Debian packages, and repeat: $packages"
    if [ "$(id -u)" -eq 0 ]; then
        as=
    elif have sudo && sudo -n true 2>/dev/null; then
        as="sudo -n"
    else
        echo "dev: some packages are missing. Run sudo -v and repeat the command, or as root:" >&2
        echo "apt-get update && $line" >&2
        exit 1
    fi
    echo "dev: installing $packages"
    $as apt-get update </dev/null || echo "dev: apt-get update failed; trying what is known" >&2
    # shellcheck disable=SC2086  # the list of packages is meant to be split
    $as env DEBIAN_FRONTEND=noninteractive $line </dev/null || die "could not install: $packages"
    missing=
    for need in "$@"; do "need_for_$need"; done
    [ -z "$missing" ] || die "still missing after the installation:$missing"
}
