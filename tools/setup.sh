#!/usr/bin/env bash
# Installs what is missing on Debian 12 or 13: tools/setup.sh [GROUP...]   (default: build)
#   build     the compiler, Bazel and the libraries      run   MQTT clients and curl, for trying things out
#   rocketmq  a JDK and Maven, for RocketMQ or Kafka     test  everything that ./test.sh needs
#   postgresql  a local PostgreSQL server (tools/postgresql)
#   dev       Clang and its linker, for bazel --config=dev
#   patroni   etcd and PostgreSQL, for the test of automatic failover
#   fuzz      clang with its fuzzing runtime
#   package   what makes and tests the image and the packages
#   kubernetes  what a Kubernetes needs that runs on this machine (tests/k8s)
# You may run it again: it installs only what dpkg does not list. An installation may stall for SETUP_TIMEOUT seconds (default 1200).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
release=$(debian_release)

BUILD=(git ca-certificates g++ pkg-config bazel-bootstrap bazel-rules-java bazel-rules-proto bazel-platforms
  bazel-skylib libcaf-dev protobuf-compiler protobuf-compiler-grpc libprotobuf-dev libgrpc++-dev
  libabsl-dev librocksdb-dev libssl-dev libcjose-dev libjansson-dev libyaml-cpp-dev libcli11-dev
  libmimalloc-dev libre2-dev libxxhash-dev libgtest-dev libgmock-dev libbenchmark-dev
  libpq-dev libcurl4-openssl-dev librdkafka-dev)
RUN=(mosquitto-clients curl iproute2)
ROCKETMQ=(default-jdk-headless maven gcc libc6-dev curl iproute2 procps)
TEST=(postgresql pgbouncer clang-19 lld-19 libclang-rt-19-dev llvm-19 clang-format shellcheck yamllint mosquitto libmosquitto-dev openssl prometheus python3 python3-venv
  e2fsprogs python-is-python3) # Bazel 4 starts tests with `python`
# The tools that build and run the real clients of the end-to-end tests: the command, the oldest version that works, and Debian's
# package, which is installed when the PATH has no such command.
TEST_TOOLS=("node 18 nodejs" "npm 8 npm" "go 1.19 golang-go" "chromium 100 chromium" "chromium 100 chromium-sandbox")
DEV=(clang-19 lld-19)
PACKAGE=(binutils ca-certificates dpkg-dev mmdebstrap skopeo)
KUBERNETES=(runc containerd containernetworking-plugins iptables nftables openssl curl gcc libc6-dev)
if [ "$release" = 12 ]; then
  BUILD+=(libboost1.81-dev)
  TEST+=(clang-tidy-19)
  TEST_TOOLS+=("cargo 1.85 cargo-web" "rustc 1.85 rustc-web") # cargo and rustc are too old for the crates
  FUZZ=(clang-14 libclang-rt-14-dev llvm-14)
else
  BUILD+=(libboost-dev binutils-gold)
  TEST_TOOLS+=("cargo 1.85 cargo" "rustc 1.85 rustc")
  FUZZ=(clang-19 libclang-rt-19-dev llvm-19)
fi

POLICY=/usr/sbin/policy-rc.d
POLICY_MARK='# made by tools/setup.sh of dunlin for the time of one installation'

version_of() { # command -> 1.19.8
  case $1 in
    go) GOTOOLCHAIN=local go version ;;
    *) "$1" --version ;;
  esac 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)+' | head -1
}
tools_wanted() { # the packages of TEST_TOOLS that the machine has no other way to
  local tool
  for tool in "${TEST_TOOLS[@]}"; do
    # shellcheck disable=SC2086
    set -- $tool
    command -v "$1" >/dev/null && [ "$(printf '%s\n' "$2" "$(version_of "$1")" | sort -V | head -1)" = "$2" ] && continue
    echo "$3"
  done
}

packages_of() {
  local group
  for group in "$@"; do
    case $group in
      build) printf '%s\n' "${BUILD[@]}" ;;
      run) printf '%s\n' "${RUN[@]}" ;;
      rocketmq) printf '%s\n' "${ROCKETMQ[@]}" ;;
      postgresql) echo postgresql ;;
      dev) printf '%s\n' "${DEV[@]}" ;;
      patroni) printf '%s\n' postgresql etcd-server python3-venv ;;
      test)
        printf '%s\n' "${RUN[@]}" "${ROCKETMQ[@]}" "${TEST[@]}"
        tools_wanted
        ;;
      fuzz) printf '%s\n' "${FUZZ[@]}" ;;
      package) printf '%s\n' "${PACKAGE[@]}" ;;
      kubernetes) printf '%s\n' "${KUBERNETES[@]}" ;;
      *) fail "unknown group '$group' (build, run, dev, rocketmq, postgresql, patroni, test, fuzz, package, kubernetes)" ;;
    esac
  done
}

missing_of() { # packages... -> those not installed
  local have
  have=$(dpkg-query -W -f='${db:Status-Status} ${Package}\n' "$@" 2>/dev/null | sed -n 's/^installed //p') || true
  printf '%s\n' "$@" | sort -u | grep -vxF -f <(printf '%s\n' "$have") || true
}

# Debian starts a service when it installs its package, and mosquitto would take port 1883 from the node. A policy forbids that. If
# the owner of the machine has a policy, it stays; this script removes its own policy at the end.
remove_policy() {
  if [ -e $POLICY ] && grep -qxF "$POLICY_MARK" $POLICY; then $ROOT rm -f $POLICY; fi
}
forbid_services() {
  remove_policy
  [ -e $POLICY ] && return
  printf '#!/bin/sh\n%s\nexit 101\n' "$POLICY_MARK" | $ROOT tee $POLICY >/dev/null
  $ROOT chmod 755 $POLICY
}

apt_update() {
  local try
  for try in 1 2 3; do
    $ROOT apt-get -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 update && return
    echo "apt-get update failed (try $try)"
    sleep $((try * 3))
  done
  return 1
}
apt_install() { # packages...
  # The JDK's scripts want this folder; small images leave it out.
  $ROOT mkdir -p /usr/share/man/man1
  $ROOT env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 \
    -o Dpkg::Use-Pty=0 install -y --no-install-recommends "$@"
}

[ $# -gt 0 ] || set -- build
wanted=$(packages_of "$@")
# shellcheck disable=SC2086
missing=$(missing_of $wanted)
[ -n "$missing" ] || exit 0

ROOT=
if [ "$(id -u)" = 0 ]; then
  # Root may run this for the owner of the tree, who must still be able to write the logs there.
  [ -O . ] || STAGE_LOGS=$(mktemp -d)
else
  sudo true 2>/dev/null || fail "packages are missing: $(echo $missing)
Run this command as root, and then try again. Nothing else needs root.
  $(printf %q "$PWD/tools/setup.sh") $*"
  ROOT=sudo
fi
say "Installing $(wc -w <<<"$missing") packages: $(echo $missing | cut -c1-200)"
trap 'end_stage; remove_policy' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
limit=${SETUP_TIMEOUT:-1200}
stage "package lists" 300 apt_update || fail "the package lists cannot be fetched (see above)"
forbid_services
# shellcheck disable=SC2086
STAGE_TAIL=30 stage "packages" "$limit" apt_install $missing || fail "the packages cannot be installed (see above)"
for package in mosquitto etcd-server; do
  if grep -qx "$package" <<<"$missing" && [ -d /run/systemd/system ]; then
    $ROOT systemctl disable "${package%-server}" >/dev/null 2>&1 || true # nor at the next start of the machine
  fi
done
# shellcheck disable=SC2086
missing=$(missing_of $wanted)
[ -z "$missing" ] || fail "still missing after the installation: $(echo $missing)"
