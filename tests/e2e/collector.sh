#!/usr/bin/env bash
# Fetches Rotel, an OpenTelemetry collector, once, and prints the path of its program.
# Its wheels end at Python 3.13, so it is not in requirements.txt. The tests need only the program in the wheel, which loads
# the system's libpython (tools/setup.sh servers).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
version=0.0.1a15
system=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_python_version())')
to=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/collector/$version-python$system
mkdir -p "$(dirname "$to")"
exec 9>"$to.lock"
flock 9
if [ ! -e "$to/.complete" ]; then
  rm -rf "$to"
  python=$(./venv.sh)
  "$python" -m pip install --quiet --disable-pip-version-check --retries 5 --no-deps --only-binary :all: \
    --python-version "$system" --target "$to" "rotel==$version" >&2
  touch "$to/.complete"
fi
echo "$to/rotel/rotel-agent"
