#!/usr/bin/env bash
# Prints the path of a bare Debian 12 with systemd, as an archive. The first run downloads it, which needs root.
set -euo pipefail
archive=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/debian-12.tar
if [ ! -e "$archive" ]; then
  mkdir -p "$(dirname "$archive")"
  trap 'rm -f "$archive.$$.tar"' EXIT
  mmdebstrap --variant=essential --include=systemd,libssl3,adduser bookworm "$archive.$$.tar" >&2
  mv "$archive.$$.tar" "$archive"
fi
echo "$archive"
