#!/usr/bin/env bash
# Writes the image of the last release, with its program and scripts: tests/k8s/released_image.sh FILE
set -euo pipefail
released=$("$(dirname "${BASH_SOURCE[0]}")/../released.sh")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The layout of Bazel's output. Under its other name, the program is the load generator.
mkdir "$work"/{broker,load}
ln -s "$released/dunlin" "$work/broker/dunlin"
ln -s "$released/dunlin" "$work/load/dunlin-load"
DUNLIN_BIN=$work/broker/dunlin "$released/source/tools/image.sh" --to "$work/image.tar"
mv "$work/image.tar" "$1"
