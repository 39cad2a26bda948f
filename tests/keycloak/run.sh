#!/usr/bin/env bash
# Tests JWT logins against a real Keycloak on 127.0.0.1: tests/keycloak/run.sh PROGRAM
# The first run fetches Keycloak (150 MB) from Maven Central.
set -euo pipefail
program=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
version=26.7.3
cache=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/keycloak
home=$cache/keycloak-$version
if [ ! -e "$home/.ready" ]; then
  mkdir -p "$cache"
  (cd "$cache" && mvn -B -q dependency:copy -DoutputDirectory=. \
    "-Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz")
  tar -xzf "$cache/keycloak-quarkus-dist-$version.tar.gz" -C "$cache"
  rm "$cache/keycloak-quarkus-dist-$version.tar.gz"
  JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1 "$home/bin/kc.sh" build --db=dev-mem
  touch "$home/.ready"
fi
KEYCLOAK_HOME=$home DUNLIN_BIN=$program "$(tests/e2e/venv.sh)" -m pytest tests/keycloak -q -p no:cacheprovider
