#!/bin/sh
# Builds the Debian packages leat, leat-nats-server and leat-controller from a release build.
# SPDX-License-Identifier: Apache-2.0
set -eu

root=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
if [ $# -ne 2 ] && [ $# -ne 3 ]; then
    echo "usage: package.sh BUILD FOLDER [JARS]    writes the packages of BUILD into FOLDER;" >&2
    echo "                                         leat-controller only with its JARS" >&2
    exit 2
fi
build=$1
mkdir -p "$2"
folder=$(CDPATH='' cd -- "$2" && pwd)
rm -f "$folder"/leat_*.deb "$folder"/leat-nats-server_*.deb "$folder"/leat-controller_*.deb

commit=$("$root/tools/package/commit.sh")
export SOURCE_DATE_EPOCH="${commit% *}"
version="${commit#* }-1"
architecture=$(dpkg --print-architecture)
umask 022
export LC_ALL=C
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
trap 'exit 1' HUP INT TERM

# Adds the documentation that Debian requires in every package.
add_documents() {
    documents="$stage/$1/usr/share/doc/$1"
    mkdir -p "$documents"
    cp "$root/etc/debian/copyright" "$documents/copyright"
    {
        printf '%s (%s) unstable; urgency=medium\n\n' "$1" "$version"
        printf '  * See changelog.gz.\n\n -- %s  %s\n' \
            "$(sed -n 's/^Maintainer: //p' "$root/etc/debian/control" | head -n 1)" \
            "$(date -u -R -d "@$SOURCE_DATE_EPOCH")"
    } | gzip -9n >"$documents/changelog.Debian.gz"
    overrides="$stage/$1/usr/share/lintian/overrides"
    mkdir -p "$overrides"
    printf '# This package is not uploaded to Debian.\n%s: initial-upload-closes-no-bugs\n' "$1" \
        >"$overrides/$1"
}

# pack NAME DEPENDS: builds a package from the files in $stage/NAME.
pack() {
    tree="$stage/$1"
    mkdir -p "$tree/DEBIAN"
    find "$tree" -type f -path '*/share/man/*' -exec gzip -9n {} +
    (cd "$tree" && find . -type f ! -path './DEBIAN/*' -printf '%P\n' | sort | xargs md5sum) \
        >"$tree/DEBIAN/md5sums"
    size=$(du -k --apparent-size -s "$tree" | cut -f 1)
    sed -n "/^Package: $1\$/,/^\$/p" "$root/etc/debian/control" | sed -e '/^$/d' \
        -e "s/@VERSION@/$version/" -e "s/@SIZE@/$size/" -e "s/@DEPENDS@/$2/" \
        -e "s/@ARCHITECTURE@/$architecture/" >"$tree/DEBIAN/control"
    find "$tree" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    package="$folder/$1_${version}_$(sed -n 's/^Architecture: //p' "$tree/DEBIAN/control").deb"
    dpkg-deb --root-owner-group -Zxz --threads-max=1 --build "$tree" "$package" >/dev/null
    echo "$package"
}

# Prints the Debian packages of the shared libraries that the programs need.
libraries() {
    mkdir -p "$stage/libraries/debian"
    touch "$stage/libraries/debian/control"
    (cd "$stage/libraries" && dpkg-shlibdeps -O "$stage"/leat/usr/bin/*) |
        sed 's/^shlibs:Depends=//'
}

tree="$stage/leat"
DESTDIR="$tree" cmake --install "$build" --prefix /usr --strip >/dev/null
mkdir -p "$tree/lib" "$tree/DEBIAN"
mv "$tree/usr/lib/systemd" "$tree/lib/systemd"
mv "$tree/usr/share/zsh/site-functions" "$tree/usr/share/zsh/vendor-completions"
rm "$tree/usr/share/doc/leat/LICENSE"
gzip -9n "$tree/usr/share/doc/leat/CHANGELOG.md"
mv "$tree/usr/share/doc/leat/CHANGELOG.md.gz" "$tree/usr/share/doc/leat/changelog.gz"
add_documents leat
printf '# An upgrade of SQLite must not change the results of stored queries.\n%s\n' \
    'leat: embedded-library *sqlite*' >>"$tree/usr/share/lintian/overrides/leat"
echo /etc/leat/leat.conf >"$tree/DEBIAN/conffiles"
for script in postinst prerm postrm; do
    install -m 0755 "$root/etc/debian/$script" "$tree/DEBIAN/$script"
done
pack leat "$(libraries)"

tree="$stage/leat-nats-server"
mkdir -p "$tree/usr/sbin" "$tree/usr/share/man/man8"
ln -s ../bin/leatd "$tree/usr/sbin/nats-server"
ln -s leatd.8.gz "$tree/usr/share/man/man8/nats-server.8.gz"
add_documents leat-nats-server
pack leat-nats-server ""

[ $# -eq 3 ] || exit 0
tree="$stage/leat-controller"
units="$tree/lib/systemd/system"
install -D -m 0644 -t "$tree/usr/share/leat/controller" "$3"/*.jar
install -D -m 0644 -t "$units" "$root/etc/leat-controller.service"
install -D -m 0644 -t "$units/leat.service.d" "$root/etc/debian/controller/controller.conf"
install -D -m 0755 -t "$tree/DEBIAN" "$root"/etc/debian/controller/p*
add_documents leat-controller
cp "$root/etc/debian/controller/copyright" "$root/etc/controller-jars.txt" "$documents"
pack leat-controller ""
