#!/usr/bin/env bash
# Installs glibc 2.28, as in RHEL 8, with Bash and coreutils from conda-forge, once, and prints their folder.
# Exit code 3: micromamba is not installed.
set -euo pipefail
platform=$(uname -m)
prefix=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/glibc-2.28
if [ ! -e "$prefix/.complete" ]; then
  command -v micromamba >/dev/null || { echo "micromamba is missing: https://mamba.readthedocs.io" >&2; exit 3; }
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
    "sysroot_linux-${platform#x86_}=2.28" bash=5 coreutils=9 >&2
  touch "$prefix/.complete"
fi
echo "$prefix"
