#!/usr/bin/env bash
# Records the release of last_release.txt for the tests of later versions: tests/released/pack.sh PROGRAM
# PROGRAM is that release's. It writes the stored data, the chart and the list of interfaces into this folder.
set -euo pipefail
program=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
read -r version commit <last_release.txt
version=${version%.*}
export PYTHONDONTWRITEBYTECODE=1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for how in stop kill; do
  ./fill.py "$program" "$work/$how" $how --cluster
  ./fill_sessions.py "$program" "$work/sessions-$how" $how
  ./fill_additions.py "$program" "$work/additions-$how" $how
done
./fill_additions.py "$program" "$work/additions-backup" backup
# These name the folder in which a node ran.
find "$work" \( -name node.log -o -name .dunlin.yaml.closed \) -delete
find "$work" -type f -name closed -exec sed -i '1s|.*|/etc/dunlin/dunlin.yaml|' {} +
(cd "$work" && tar cz --owner=0 --group=0 --numeric-owner -- *) >"data-$version.tar.gz"
./fill_additions.py "$program" "data-$version" postgresql
./queues.py fill "$program" "queues-$version.tar.gz"

git -C ../.. archive --prefix=dunlin/ "$commit:k8s/chart" | gzip -9n >chart.tgz
git -C ../.. archive "$commit:docs/reference" | tar -x -C "$work"
./interfaces.py --list "$work" >interfaces.txt
