#!/usr/bin/env bash
# Adds the licenses of bundled software to a folder: tools/licenses.sh FOLDER [FILE...]
# They are those of the Debian packages that have these files, and of the libraries that are compiled into the programs.
# FOLDER/README names the source package and version of each one.
set -euo pipefail
to=$(realpath -m "$1")
shift
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh

# ldd shows neither header-only libraries nor archives, such as RocksDB's. The headers of all libraries do.
files=(/usr/include/stdio.h)
for file in "$@"; do
  [[ ${file##*/} = lib@(stdc++|gcc_s).so* ]] || files+=("$file")
done
while read -r header; do
  for file in /usr/include/{,"$("${CC:-gcc}" -print-multiarch)"/}"$header"; do
    if [ -e "$file" ]; then files+=("$file"); fi
  done
done < <(sed -n '/^_HEADERS/,/^]/s/^ *"\(.*\)",$/\1/p' third_party/installed.bzl)

# dpkg knows a file in /usr/lib by that name or as /lib/..., so it is asked for both.
mapfile -t files < <(readlink -f "${files[@]}" | sort -u)
owned=$(dpkg-query --search "${files[@]}" "${files[@]#/usr}" 2>/dev/null | grep -v '^diversion ' || true)
for file in "${files[@]}"; do
  [[ $owned$'\n' = *"${file#/usr}"$'\n'* ]] || say "warning: $file is in no Debian package: add its license to $to" >&2
done

mkdir -p "$to/common-licenses"
[ -e "$to/README" ] || cat >"$to/README" <<T
Dunlin includes these libraries, unchanged, as Debian has built them. Each one's license is in the file of its name.
Where a license refers to /usr/share/common-licenses, see common-licenses in this folder.
To get the source code, run "apt-get source NAME=VERSION", or see https://snapshot.debian.org.
libstdc++ and libgcc_s are not Debian's, but those of GCC $("${CC:-gcc}" -dumpfullversion) (https://gcc.gnu.org). Their license is in the file gcc.

T
install -m 644 /usr/share/doc/libstdc++6/copyright "$to/gcc"
# shellcheck disable=SC2016
grep -oE '^[^:,]+(:[a-z0-9]+)?' <<<"$owned" | sort -u | xargs dpkg-query --show --showformat '${Package} ${source:Package} ${source:Version}\n' |
  while read -r package source version; do
    copyright=/usr/share/doc/$package/copyright
    [ -e "$copyright" ] || fail "$copyright is missing. Install $package again, without dpkg's path-exclude for that file."
    grep -qxF "$source=$version" "$to/README" || echo "$source=$version" >>"$to/README"
    name=$source
    if [ -e "$to/$name" ] && ! cmp -s "$copyright" "$to/$name"; then name=$source.$package; fi
    install -m 644 "$copyright" "$to/$name"
  done
for file in /usr/share/common-licenses/*; do
  if grep -qrE "common-licenses/${file##*/}\.?([^-.[:alnum:]]|$)" "$to"; then cp -L "$file" "$to/common-licenses/"; fi
done
find "$to" -maxdepth 1 -type f -size +30k ! -name '*.gz' ! -name gcc -exec gzip -9nf {} + # Boost's has 2 MB
