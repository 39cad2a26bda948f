#!/usr/bin/env bash
# Makes the packages: tools/package.sh [FOLDER]   (default: packages)
#   dunlin_VERSION_ARCH.deb            for the Debian that builds it and newer, with a service for systemd
#   dunlin-VERSION-linux-ARCH.tar.gz   for any Linux with glibc 2.28 or newer; runs where it is unpacked
#   dunlin-VERSION-linux-ARCH.debug    the symbols of the node, for the stack of a crash
set -euo pipefail
case ${1-} in -*) sed -n '2,5s/^# //p' "$0"; [[ $1 = -h || $1 = --help ]]; exit ;; esac
to=$(realpath -m "${1:-packages}")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
tools/setup.sh package </dev/null
version=$(sed -n 's/.* version = "\(.*\)".*/\1/p' base/version.hpp)
architecture=$(dpkg --print-architecture)
maintainer='Dunlin <dev@dunlin.example>'
export SOURCE_DATE_EPOCH=0 # the same programs give the same packages
mkdir -p "$to"
work=$(mktemp -d "$to/.new.XXXXXX") # beside the packages, so that each appears as a whole
trap 'rm -rf "$work"' EXIT
umask 022

sample() { sed "s|data_dir: ./data          #|data_dir: $1   #|" tools/dunlin.sample.yaml; } # data folder
# The sample without its rules and commands, which would stop a node of a cluster.
configuration() { # data folder
  sample "$1" | sed -e '/^rules:/,/^limits:/s/^  \([^#]\)/  # \1/' -e '/^commands:/,/^$/s/^  enabled: true  /  # enabled: true/'
}
# What the README and the configuration refer to, except what runs only in the repository, and the user's own overlay.
documents() { # folder
  mkdir -p "$1/proto"
  cp -r ./*.md decisions docs examples k8s "$1/"
  rm -rf "$1"/examples/{run.sh,compose.yaml} "$1"/k8s/{chart.py,mine}
  cp proto/*.proto "$1/proto/"
}
man_page() { # program, its argument for help
  mkdir -p "$root/usr/share/man/man1"
  "$root/usr/bin/$1" "$2" | sed 's/\\/\\e/g; s/^\./\\\&./; s/-/\\-/g' >"$work/help"
  sed -e "s/@VERSION@/$version/" -e "/@HELP@/{r $work/help" -e 'd}' "tools/package/$1.1" |
    gzip -9n >"$root/usr/share/man/man1/$1.1.gz"
}
completions() { # folder of bash, folder of zsh
  local words
  mkdir -p "$1" "$2"
  "$root/usr/bin/dunlin" completion bash >"$1/dunlin"
  # zsh runs the file at the first Tab, so it must complete, too.
  printf '#compdef dunlin\n%s\n_bash_complete -o default -F _dunlin\n' "$("$root/usr/bin/dunlin" completion zsh)" >"$2/_dunlin"
  words=$("$root/usr/bin/dunlin-load" --help |
    sed -nE -e '/^Scenarios:/,/^$/s/^  ([a-z-]+) .*/\1/p' -e 's/^ +(-h, ?)?(--[a-z0-9-]+).*/\2/p' | paste -sd' ')
  echo "complete -o default -W '$words' dunlin-load" >"$1/dunlin-load"
  printf '#compdef dunlin-load\ncompadd -- %s || _files\n' "$words" >"$2/_dunlin-load"
}
compat() { # folder of the archive
  local program loader
  loader=$(loader_of "$1/bin/dunlin")
  copy_glibc "$1/bin/dunlin" "$1/compat/lib" "$1/compat/lib/gconv"
  cp -L "$loader" "$1/compat/lib/"
  for program in dunlin dunlin-load; do
    install -D -m 755 tools/package/launcher "$1/compat/bin/$program"
    ln -s "${loader##*/}" "$1/compat/lib/$program"
  done
}
changelog() { # in Debian's format
  printf 'dunlin (%s) stable; urgency=medium\n\n  * Release %s. NEWS.gz lists the changes of each release.\n\n -- %s  %s\n' \
    "$version" "$version" "$maintainer" "$(git log -1 --format=%cD -- CHANGELOG.md 2>/dev/null | grep . || date -Rur CHANGELOG.md)"
}

name=dunlin-$version-linux-$architecture
tools/bundle.sh "$work/$name" "$work/$name.debug"
compat "$work/$name"
configuration ./data >"$work/$name/dunlin.yaml"
sample ./data >"$work/$name/quick-start.yaml"
cp LICENSE "$work/$name/"
documents "$work/$name"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -c "$name" | gzip -n >"$work/$name.tar.gz"

root=$work/deb
mkdir -p "$root"/{DEBIAN,etc/dunlin,usr/lib/systemd/system,usr/share/dunlin}
mv "$work/$name/bin" "$root/usr/bin"
mv "$work/$name/lib/dunlin" "$root/usr/lib/dunlin"
documents "$root/usr/share/doc/dunlin"
cp LICENSE "$root/usr/share/doc/dunlin/copyright"
mv "$work/$name/licenses" "$root/usr/share/doc/dunlin/"
man_page dunlin help
man_page dunlin-load --help
completions "$root/usr/share/bash-completion/completions" "$root/usr/share/zsh/vendor-completions"
changelog | gzip -9n >"$root/usr/share/doc/dunlin/changelog.gz"
gzip -9n <CHANGELOG.md >"$root/usr/share/doc/dunlin/NEWS.gz"
rm "$root"/usr/lib/dunlin/lib{ssl,crypto}.so.3 # Debian's own, which gets its security updates
configuration /var/lib/dunlin >"$root/etc/dunlin/dunlin.yaml"
sample /var/lib/dunlin >"$root/usr/share/dunlin/quick-start.yaml"
cp tools/package/dunlin.service "$root/usr/lib/systemd/system/"
cp tools/package/{preinst,postinst,prerm,postrm} "$root/DEBIAN/"
chmod 755 "$root"/DEBIAN/*
echo /etc/dunlin/dunlin.yaml >"$root/DEBIAN/conffiles"
libraries=$(tools/package/depends.sh "$root"/usr/bin/* "$root"/usr/lib/dunlin/*)
cat >"$root/DEBIAN/control" <<C
Package: dunlin
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Depends: $libraries, adduser
Recommends: ca-certificates
Section: net
Priority: optional
Installed-Size: $(du -sk "$root" | cut -f1)
Description: clustered MQTT broker for IoT and chat platforms
 Dunlin speaks MQTT 3.1, 3.1.1 and 5.0. Several nodes can act as one broker.
C
dpkg-deb --root-owner-group -Zgzip --build "$root" "$work/dunlin_${version}_$architecture.deb" >/dev/null
mv "$work"/*.deb "$work"/*.tar.gz "$work"/*.debug "$to/"
ls -lh "$to"
