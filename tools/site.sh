#!/usr/bin/env bash
# Builds the manual as a static site with search: tools/site.sh [build | serve] [options of MkDocs]
#   build   writes .run/site, and fails on a broken link or anchor (the default)
#   serve   previews the site at http://127.0.0.1:8000
# The first run installs MkDocs from PyPI into ~/.cache/dunlin/site.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
case ${1-} in -h | --help) sed -n '2,5s/^# //p' "$0"; exit 0 ;; esac

python=$(tools/python.sh)
key=$( (cat tools/site_requirements.txt; "$python" --version) | sha256sum | cut -c1-16)
venv=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/site/$key
mkdir -p "$(dirname "$venv")"
(
  flock 9
  [ ! -e "$venv/.complete" ] || exit 0
  rm -rf "$venv"
  "$python" -m venv "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check --retries 5 -r tools/site_requirements.txt
  touch "$venv/.complete"
) 9>"$venv.lock"
exec "$venv/bin/python" -B -m mkdocs "${1:-build}" "${@:2}"
