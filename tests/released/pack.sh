#!/usr/bin/env bash
# Records what a release stores, for the tests of later versions: tests/released/pack.sh PROGRAM
# It writes the data into this folder, under the version that PROGRAM prints.
set -euo pipefail
program=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")"
version=$("$program" version)  # "dunlin 0.9.0"
version=${version#dunlin }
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
./pages_and_access.py fill "$program" "pages-and-access-$version.tar.gz"
