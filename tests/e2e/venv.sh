#!/usr/bin/env bash
# Makes the Python environment of the end-to-end tests and prints its interpreter: tests/e2e/venv.sh [--minimal]
# One environment for each state of requirements.txt, in ~/.cache/dunlin/venv. --minimal installs only what the first tier imports.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
python=$(../../tools/python.sh)
key=$( (cat requirements.txt; "$python" --version) | sha256sum | cut -c1-16)
venv=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/venv/$key
stamp=$venv/.complete packages=(-r requirements.txt)
if [ "${1-}" = --minimal ]; then
  stamp=$venv/.minimal packages=(-c requirements.txt pytest pytest-timeout pytest-xdist paho-mqtt gmqtt kafka-python PyYAML)
fi
installed() { [ -e "$stamp" ] || [ -e "$venv/.complete" ]; }
if ! installed; then
  mkdir -p "$(dirname "$venv")"
  exec 9>"$venv.lock"
  flock 9
  if ! installed; then
    [ -e "$venv/.minimal" ] || "$python" -m venv --clear "$venv" >&2
    rm -f "$venv/.minimal" # after an interrupted installation, the next one starts afresh
    "$venv/bin/pip" install --quiet --disable-pip-version-check --retries 5 "${packages[@]}" >&2
    touch "$stamp"
  fi
fi
echo "$venv/bin/python"
