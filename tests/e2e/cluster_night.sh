#!/usr/bin/env bash
# Cuts, freezes and kills nodes of a cluster again and again while clients publish: tests/e2e/cluster_night.sh [MINUTES=60]
# Each round runs test_cluster_faults.py with new random faults for a minute. It ends with the first failure, and then the nodes'
# logs are in the folder that it names.
# It needs `bazel build //broker:dunlin //tests/history:check`.
cd "$(dirname "$0")" || exit 1
((EUID == 0)) || { echo "error: network namespaces need root" >&2; exit 1; }
python=$(./venv.sh | tail -1) rounds=0 end=$((SECONDS + ${1:-60} * 60))
logs=$(mktemp -d)
while ((SECONDS < end)); do
  export E2E_SEED=$((RANDOM * 32768 + RANDOM))
  E2E_STRICT=1 E2E_LATENCY=1 E2E_FAULT_SECONDS=${E2E_FAULT_SECONDS:-60} "$python" -m pytest cluster/test_cluster_faults.py -q -s -p no:cacheprovider \
    -o timeout=600 --basetemp="$logs/nodes" >"$logs/round" 2>&1 ||
    { tail -n 100 "$logs/round"; echo "round $((rounds + 1)) failed; logs: $logs"; exit 1; }
  grep -hE 'seed|without|passed' "$logs/round"
  rounds=$((rounds + 1))
done
echo "$rounds rounds passed in $SECONDS s"
rm -rf "$logs"
