#!/bin/sh
# Prints the time of the last commit in seconds and the Debian version, also in a release archive.
# SPDX-License-Identifier: Apache-2.0
set -eu

root=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
number=$(sed -n 's/^project(leat VERSION \([0-9.]*\).*/\1/p' "$root/CMakeLists.txt")

# In a release archive, git archive has expanded etc/commit to the same three fields.
if [ -e "$root/.git" ]; then
    words=$(git -C "$root" log -1 --format='%ct %h %(describe:tags)')
else
    words=$(cat "$root/etc/commit")
fi
# shellcheck disable=SC2086  # three words
set -- $words
case ${1:-} in
'' | *[!0-9]*) set -- "$(stat -c %Y "$root/CMakeLists.txt")" copy ;;
esac
if [ "${3:-}" = "v$number" ]; then
    echo "$1 $number"
else
    echo "$1 $number~$(date -u -d "@$1" +%Y%m%d%H%M%S).$2"
fi
