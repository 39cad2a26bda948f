#!/usr/bin/env bash
# Prints what this machine lacks for a Kubernetes of its own, or nothing: tests/k8s/local/lacks.sh
at_least() { [ "$(printf '%s\n' "$1" "$2" | sort -V | head -n 1)" = "$1" ]; }
[ "$(id -u)" = 0 ] || echo "root"
unshare --mount --net --pid --uts --ipc --cgroup --fork true 2>/dev/null || echo "the right to make namespaces"
[ -e /sys/fs/cgroup/memory ] || echo "control groups of version 1"
command -v micromamba >/dev/null || echo "micromamba"
at_least 1.27 "$(GOTOOLCHAIN=local go version 2>/dev/null | grep -oE '[0-9]+\.[0-9]+' | head -n 1)" || echo "Go 1.27"
