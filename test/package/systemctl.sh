#!/bin/sh
# Replaces systemctl where systemd is not running: manages a service as its unit file specifies.
# SPDX-License-Identifier: Apache-2.0
set -eu

verb=
unit=
for word in "$@"; do
    case $word in
    -*) ;;
    *) if [ -z "$verb" ]; then verb=$word; else unit=${word%.service}; fi ;;
    esac
done
process_file="/run/$unit.pid"
log="/run/$unit.log"

value() {
    sed -n "s/^$1=//p" "/lib/systemd/system/$unit.service"
}

process() {
    cat "$process_file" 2>/dev/null || echo none
}

is_active() {
    [ -e "/proc/$(process)/exe" ]
}

is_ready() {
    is_active || { cat "$log" >&2; exit 1; }
    grep -q ' ready in ' "$log"
}

is_stopped() {
    ! is_active
}

await() {
    tries=0
    until "$@"; do
        tries=$((tries + 1))
        [ "$tries" -lt 1200 ] || { echo "systemctl: $unit: $* is not to be" >&2; exit 1; }
        sleep 0.05
    done
}

# Emulates ProtectSystem=strict, PrivateTmp, ProcSubset and StateDirectory for the service.
# shellcheck disable=SC2016  # the shell of the service expands these
restrict='
    mount --bind "$0" "$0" && mount -o remount,bind,ro / && mount -t tmpfs tmpfs /tmp &&
    mount -t proc -o subset=pid,hidepid=invisible proc /proc && exec "$@"'

start() {
    is_active && return
    : >"$log"
    # The unit's values are split into arguments on purpose. life.py has built the seccomp filter.
    # shellcheck disable=SC2046
    unshare --mount sh -c "$restrict" "/var/lib/$(value StateDirectory)" \
        setpriv --reuid="$(value User)" --regid="$(value Group)" --init-groups \
        /mnt/confine /mnt/leat.bpf $(value ExecStart) </dev/null >>"$log" 2>&1 &
    echo $! >"$process_file"
    await is_ready
}

stop() {
    is_active || return 0
    kill "$(process)"
    await is_stopped
}

case $verb in
daemon-reload) ;;
start) start ;;
stop) stop ;;
restart) stop && start ;;
reload) MAINPID=$(process) sh -c "$(value ExecReload)" ;;
is-active) is_active ;;
*) exec env SYSTEMD_OFFLINE=1 systemctl.real "$@" ;; # links between files: is-enabled, preset
esac
