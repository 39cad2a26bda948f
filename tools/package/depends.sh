#!/usr/bin/env bash
# Prints the Debian packages of glibc and OpenSSL, with the versions that programs and libraries need: tools/package/depends.sh FILE...
set -euo pipefail
needed=$(LC_ALL=C objdump -p "$@" | sed -n '/^Version References:/,/^$/p')
highest() { grep -oP " $1_\K[0-9.]+$" <<<"$needed" | sort -V | tail -1; }
glibc=$(highest GLIBC)
openssl=$(highest OPENSSL)
echo "libc6 (>= $glibc), libssl3 (>= $openssl) | libssl3t64 (>= $openssl)"
