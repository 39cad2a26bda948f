#!/usr/bin/env bash
# Installs Helm, kubectl and Docker Compose from conda-forge, once, and prints their folder. The tests of the chart, the manifests
# and examples/compose.yaml use them without a cluster or a container engine. Exit code 3: micromamba is not installed.
set -euo pipefail
packages=(kubernetes-helm=3.19 kubernetes-client=1.34 docker-compose=5.5)
cache=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/programs
prefix=$cache/$(echo "${packages[*]}" | cksum | cut -d' ' -f1)
if [ ! -e "$prefix/.complete" ]; then
  command -v micromamba >/dev/null || { echo "micromamba is missing: https://mamba.readthedocs.io" >&2; exit 3; }
  mkdir -p "$cache"
  exec 9>"$prefix.lock"
  flock 9
  if [ ! -e "$prefix/.complete" ]; then
    rm -rf "$prefix"
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "${packages[@]}" >&2
    touch "$prefix/.complete"
  fi
fi
echo "$prefix/bin"
