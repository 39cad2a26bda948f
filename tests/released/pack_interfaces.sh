#!/usr/bin/env bash
# Writes the chart and the list of interfaces of the commit in last_release.txt into this folder.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
read -r _ commit <last_release.txt
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git -C ../.. archive --prefix=dunlin/ "$commit:k8s/chart" | gzip -9n >chart.tgz
git -C ../.. archive "$commit:docs/reference" | tar -x -C "$work"
./interfaces.py --list "$work" >interfaces.txt
