#!/usr/bin/env bash
# Installs the linters that this folder pins, once, and prints the folder that has them: tools/linters/install.sh
# ruff and mypy are in tests/e2e/requirements.txt instead, because mypy reads the packages that the code imports.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
python=$(../python.sh)
key=$( (cat requirements.txt package-lock.json; "$python" --version) | sha256sum | cut -c1-16)
to=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/linters/$key
mkdir -p "$(dirname "$to")"
(
  flock 9
  [ ! -e "$to/.complete" ] || exit 0
  ../toolchains.sh node
  "$python" -m venv --clear "$to"
  "$to/bin/pip" install --quiet --disable-pip-version-check --retries 5 -r requirements.txt
  cp package.json package-lock.json "$to/"
  (cd "$to" && npm ci --engine-strict --ignore-scripts --no-audit --no-fund --fetch-retries=5)
  touch "$to/.complete"
) 9>"$to.lock" >&2
echo "$to"
