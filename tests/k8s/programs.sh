#!/usr/bin/env bash
# Installs Helm 4, Helm 3 as helm3, kubectl and Docker Compose from conda-forge, once, and prints their folder. The tests of the chart,
# the manifests and examples/compose.yaml use them without a cluster or a container engine. Exit code 3: micromamba is not installed.
set -euo pipefail
packages=(kubernetes-helm=4.2 kubernetes-client=1.34 docker-compose=5.5)
helm3=kubernetes-helm=3.19
cache=${DUNLIN_CACHE:-$HOME/.cache/dunlin}/programs
prefix=$cache/$(echo "${packages[*]} $helm3" | cksum | cut -d' ' -f1)
create() { micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$@" >&2; } # folder, packages
if [ ! -e "$prefix/.complete" ]; then
  command -v micromamba >/dev/null || { echo "micromamba is missing: https://mamba.readthedocs.io" >&2; exit 3; }
  mkdir -p "$cache"
  exec 9>"$prefix.lock"
  flock 9
  if [ ! -e "$prefix/.complete" ]; then
    rm -rf "$prefix" "$prefix-helm3"
    create "$prefix" "${packages[@]}"
    create "$prefix-helm3" "$helm3"
    ln -s "$prefix-helm3/bin/helm" "$prefix/bin/helm3"
    touch "$prefix/.complete"
  fi
fi
echo "$prefix/bin"
