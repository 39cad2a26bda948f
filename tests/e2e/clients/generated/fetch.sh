#!/usr/bin/env bash
# Fetches OpenAPI Generator and the libraries of its Python clients, once, and prints their folder.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
python=$(../../venv.sh)
cache=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/clients
to=$cache/generated-$( (cat fetch.sh; "$python" --version) | cksum | cut -d' ' -f1)
mkdir -p "$cache"
exec 9>"$cache/generated.lock"
flock 9
if [ ! -e "$to/.complete" ]; then
  rm -rf "$to"
  mvn -B -q dependency:copy -Dartifact=org.openapitools:openapi-generator-cli:7.27.0 -Dmdep.stripVersion -DoutputDirectory="$to" >&2
  "$python" -m pip install --quiet --disable-pip-version-check --retries 5 --no-deps --target "$to/python" \
    annotated-types==0.9.0 pydantic==2.14.4 pydantic_core==2.50.5 typing-inspection==0.4.5 >&2
  touch "$to/.complete"
fi
echo "$to"
