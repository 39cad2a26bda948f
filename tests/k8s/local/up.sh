#!/usr/bin/env bash
# Starts a Kubernetes with $NODES nodes and returns when they are ready: tests/k8s/local/up.sh
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
[ -x "$K8S_CACHE/bin/addons" ] || { echo "Kubernetes is not built: tests/k8s/local/build.sh" >&2; exit 1; }
if kill -0 "$(cat "$K8S_RUN/pid" 2>/dev/null)" 2>/dev/null; then
  if [ ! "$K8S_CACHE/images/dunlin.tar" -nt "$K8S_RUN/ready" ]; then
    echo "It runs already; tests/k8s/local/down.sh ends it."
    exit
  fi
  "$here/down.sh"  # its nodes have the image of before
fi
# Every pod has a process that holds its network and does nothing else.
if [ ! -e "$K8S_CACHE/images/pause.tar" ]; then
  mkdir -p "$K8S_CACHE/pause"
  gcc -O2 -static -s -o "$K8S_CACHE/pause/pause" "$here/pause.c"
  "$here/../../../tools/pack_image.py" "$K8S_CACHE/pause" localhost/pause:1 "$K8S_CACHE/images/pause.tar" \
    <<<'{"User": "65535:65535", "Entrypoint": ["/pause"]}'
fi
rm -rf "$K8S_RUN"
mkdir -p "$K8S_RUN/log"
nodes=()
for ((i = 1; i <= NODES; ++i)); do nodes+=("n$i"); done
"$here/certs.sh" "$K8S_RUN/pki" "${nodes[@]}" 2>/dev/null
(
  join_cgroup "dunlin-kubernetes-$$" >"$K8S_RUN/cgroups"
  # With the default weight, the whole cluster gets as much of a busy machine as one process.
  echo $((1024 * (NODES + 1))) >"$(grep ^/sys/fs/cgroup/cpu/ "$K8S_RUN/cgroups")/cpu.shares"
  exec unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$here/control.sh"
) >"$K8S_RUN/log/control.log" 2>&1 </dev/null &
outer=$!
echo "$outer" >"$K8S_RUN/outer"
child_of $outer >"$K8S_RUN/pid"
wait_for 120 test -e "$K8S_RUN/ready" || { tail -n 5 "$K8S_RUN"/log/*.log >&2; exit 1; }
echo "Kubernetes runs: $(cat "$K8S_RUN/ready")"
