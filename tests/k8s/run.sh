#!/usr/bin/env bash
# Tests Dunlin on a real Kubernetes: tests/k8s/run.sh [--kubeconfig FILE [--image NAME] [--mqtt HOST:PORT]] [options of pytest]
#   without --kubeconfig  starts a Kubernetes of three nodes on this machine, and ends it afterwards
#   --kubeconfig FILE     tests in another cluster, in the namespace dunlin-test, which is removed afterwards
#   --image NAME          the image that this cluster can pull (tools/image.sh NAME --push)
#   --keep                uses the cluster of this machine if it runs already, and leaves it running
#   --mqtt HOST:PORT      where this machine reaches the service "dunlin" there; default: its ClusterIP
# The last line is "N passed, N failed". README.md explains how it works.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
. tools/lib.sh
arguments=() config= keep=0
while [ $# -gt 0 ]; do
  case $1 in
    --kubeconfig) config=$(realpath "$2"); shift ;;
    --image) export TEST_IMAGE=$2; shift ;;
    --keep) keep=1 ;;
    --mqtt) export TEST_MQTT=$2; shift ;;
    *) arguments+=("$1") ;;
  esac
  shift
done

report=$STAGE_LOGS/kubernetes.xml
python=$(tests/e2e/venv.sh)
run_pytest() { # command before it...
  mkdir -p "$STAGE_LOGS"
  rm -f "$report"
  "$@" env PYTHONPATH=tests/e2e PYTHONDONTWRITEBYTECODE=1 "$python" -m pytest tests/k8s -q -p no:cacheprovider --junitxml="$report" \
    --durations=20 "${arguments[@]}" || :
  python3 tools/count_tests.py "$report"
}
if [ -n "$config" ]; then
  KUBECONFIG=$config run_pytest
  exit
fi

lacks=$(tests/k8s/local/lacks.sh)
[ -z "$lacks" ] || fail "this machine lacks ${lacks//$'\n'/, }; with --kubeconfig the tests use another cluster"
tools/setup.sh kubernetes package </dev/null
. tests/k8s/local/env.sh
tests/k8s/local/build.sh
if [ -n "${DUNLIN_BIN-}" ]; then export E2E_BINARY=$DUNLIN_BIN; else run_bazel build //tests/history:check; fi
released=$K8S_CACHE/images/dunlin-$(cut -d' ' -f1 tests/released/last_release.txt).tar
[ -e "$released" ] || tests/k8s/released_image.sh "$released"
tools/image.sh --to "$K8S_CACHE/images/dunlin.tar"
tests/k8s/trial_images.sh "$K8S_CACHE/trial"
((keep)) || trap tests/k8s/local/down.sh EXIT
tests/k8s/local/up.sh
TEST_LOCAL=1 run_pytest tests/k8s/local/k run
