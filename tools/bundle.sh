#!/usr/bin/env bash
# Gathers Dunlin's programs and their libraries, so that they run on any Linux with the glibc of Debian 12 or newer:
#   tools/bundle.sh FOLDER [SYMBOLS]   makes FOLDER/bin/{dunlin,dunlin-load}, FOLDER/lib/dunlin/*.so and FOLDER/licenses
# It writes the symbols that it strips from the node to the file SYMBOLS.
# The programs find the libraries by their own place, wherever the folder is moved. Used by tools/image.sh and tools/package.sh.
# DUNLIN_BIN names the program that Bazel has built. Without it, the script builds it.
set -euo pipefail
to=$(realpath -m "$1")
symbols=${2:+$(realpath -m "$2")}
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh

if [ -z "${DUNLIN_BIN:-}" ]; then
  tools/setup.sh build </dev/null >&2
  run_bazel build //broker:dunlin //load:dunlin-load >&2
  DUNLIN_BIN=$(bazel_info bazel-bin)/broker/dunlin
fi
rm -rf "$to"
mkdir -p "$to/bin" "$to/lib/dunlin"
# glibc belongs to the machine: it must fit its own loader and its kernel.
glibc='/(ld-linux[^/]*|lib(c|m|dl|rt|pthread|resolv|anl|nss_[a-z]+))\.so'
bundled=()
for program in "$DUNLIN_BIN" "$(dirname "$DUNLIN_BIN")/../load/dunlin-load"; do
  name=$(basename "$program")
  install -m 755 "$program" "$to/bin/$name"
  strip "$to/bin/$name"
  libraries=$(ldd "$program" | grep -oE '/[^ ]+\.so[^ ]*' | grep -vE "$glibc")
  for library in $libraries; do
    bundled+=("$library")
    install -m 644 "$(readlink -f "$library")" "$to/lib/dunlin/$(basename "$library")"
  done
done
strip "$to"/lib/dunlin/lib{stdc++,gcc_s}.so.* # unlike Debian's libraries, the compiler's can have symbols
tools/licenses.sh "$to/licenses" "${bundled[@]}"
if [ -n "$symbols" ]; then
  objcopy --only-keep-debug --compress-debug-sections "$DUNLIN_BIN" "$symbols"
  chmod 644 "$symbols"
fi
