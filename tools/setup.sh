#!/usr/bin/env bash
# Installs what is missing on Debian or a derivative: tools/setup.sh [GROUP...]   (default: build)
#   build       GCC, Bazel and the libraries
#   run         MQTT clients and curl, for trying things out
#   python      Python with virtual environments
#   rocketmq    a JDK and Maven, for RocketMQ or Kafka
#   postgresql  a local PostgreSQL server (tools/postgresql)
#   dev         Clang and its linker, for bazel --config=dev
#   test        these five groups:
#     e2e       Python, Java and PostgreSQL, for all end-to-end tests
#     lint      the linters and the formatter
#     sanitize  Clang with its sanitizers
#     servers   PgBouncer, HAProxy, Mosquitto, Prometheus, and what the OpenTelemetry collector needs
#     clients   the toolchains of the client libraries, and a browser
#   patroni     etcd and PostgreSQL, for the test of automatic failover
#   fuzz        Clang with its fuzzing runtime
#   package     what makes and tests the image and the packages
#   container   the port relay of ./run.sh --container
#   kubernetes  what a Kubernetes needs that runs on this machine (tests/k8s)
# It only checks GCC, Python, Java, Maven, Node.js, Go and Rust, which are newer than Debian's: see tools/toolchains.sh.
# With SETUP_TOOLCHAINS=install, it installs those that the groups need. It leaves the services of new packages stopped and disabled.
# You may run it again: it installs only what dpkg does not list. An installation may stall for SETUP_TIMEOUT seconds (default 1200).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
release=$(debian_release)

# A requirement is a package, or alternatives such as 'a|b>=2'. Versions are checked only on untested systems.
# A name with a plus is a toolchain.
BUILD=(+gcc git ca-certificates libc6-dev binutils pkg-config 'libcaf-dev>=0.17.6' 'libcaf-dev<0.18' protobuf-compiler protobuf-compiler-grpc
  'libprotobuf-dev>=3.21' 'libgrpc++-dev>=1.51' 'libabsl-dev>=20220623' 'librocksdb-dev>=7.8' 'libssl-dev>=3' libcjose-dev libcrypt-dev
  libjansson-dev libyaml-cpp-dev 'libcli11-dev>=2.1' libmimalloc-dev libre2-dev libxxhash-dev libgtest-dev libgmock-dev
  libbenchmark-dev 'libpq-dev>=15' 'libcurl4-openssl-dev>=7.88' 'librdkafka-dev>=2')
BAZEL=('bazel-bootstrap>=4.2' bazel-rules-java bazel-rules-proto bazel-platforms bazel-skylib)
RUN=(mosquitto-clients curl iproute2)
ROCKETMQ=(+java +maven +gcc libc6-dev curl iproute2 procps)
POSTGRESQL='postgresql>=15'
E2E=(+python "${ROCKETMQ[@]}" "$POSTGRESQL" openssl)
SERVERS=("${RUN[@]}" pgbouncer haproxy mosquitto prometheus e2fsprogs strace
  libpython3-dev) # the OpenTelemetry collector needs the shared library, whose own package has a version in its name
CLIENTS=(+node +go +rust chromium chromium-sandbox libmosquitto-dev libmbedtls-dev libpaho-mqtt-dev)
DEV=(clang-22 lld-22)
LINT=("${DEV[@]}" clang-tidy-22 clang-format-22 shellcheck +python +node)
SANITIZE=("${DEV[@]}" libclang-rt-22-dev llvm-22)
PACKAGE=(binutils ca-certificates dpkg-dev mmdebstrap skopeo)
KUBERNETES=(runc containerd containernetworking-plugins iptables nftables openssl curl +gcc +go libc6-dev)
case $release in
  12) BUILD+=(libboost1.81-dev) ;;
  13) BUILD+=(libboost-dev binutils-gold) ;;
  *)
    say "warning: this system is untested (Dunlin is tested on Debian 12 and 13). Continuing with the packages that apt offers." >&2
    BUILD+=('libboost-dev>=1.81|libboost1.83-dev|libboost1.81-dev' 'binutils-gold|binutils<2.44')
    if command -v bazel >/dev/null && ! dpkg-query -s bazel-bootstrap &>/dev/null; then BAZEL=(); fi # such as Bazelisk
    ;;
esac

POLICY=/usr/sbin/policy-rc.d
POLICY_MARK='# made by tools/setup.sh of dunlin for the time of one installation'

requirements_of() {
  local group
  for group in "$@"; do
    case $group in
      build) printf '%s\n' "${BUILD[@]}" "${BAZEL[@]}" ;;
      run) printf '%s\n' "${RUN[@]}" ;;
      rocketmq) printf '%s\n' "${ROCKETMQ[@]}" ;;
      python) echo +python ;;
      postgresql) echo "$POSTGRESQL" ;;
      dev) printf '%s\n' "${DEV[@]}" ;;
      patroni) printf '%s\n' "$POSTGRESQL" etcd-server +python ;;
      test) requirements_of e2e lint sanitize servers clients ;;
      e2e) printf '%s\n' "${E2E[@]}" ;;
      lint) printf '%s\n' "${LINT[@]}" ;;
      sanitize | fuzz) printf '%s\n' "${SANITIZE[@]}" ;;
      servers) printf '%s\n' "${SERVERS[@]}" ;;
      clients) printf '%s\n' "${CLIENTS[@]}" ;;
      container) echo socat ;;
      package) printf '%s\n' "${PACKAGE[@]}" ;;
      kubernetes) printf '%s\n' "${KUBERNETES[@]}" ;;
      *) fail "unknown group '$group' (the top of tools/setup.sh lists the groups)" ;;
    esac
  done
}

declare -A versions # by package: either the installed ones, or those that apt offers
read_versions() { # from lines of "package version"
  local package version
  versions=()
  while read -r package version; do versions[$package]=${version#*:}; done
}
names_in() { tr '|' '\n' <<<"$1" | sed 's/[<>].*//' | sort -u; } # requirements

choose() { # requirement -> its first alternative that has a suitable version
  local choice package version
  for choice in ${1//|/ }; do
    package=${choice%%[<>]*}
    version=${versions[$package]-}
    [ -n "$version" ] || continue
    case $release:$choice in
      untested:*'>='*) dpkg --compare-versions "$version" ge "${choice#*>=}~" || continue ;;
      untested:*'<'*) dpkg --compare-versions "$version" lt "${choice#*<}~" || continue ;;
    esac
    echo "$package"
    return 0
  done
  return 1
}

packages_with_status() { # regular expression -> lines of "package version"
  dpkg-query -W -f='${db:Status-Status} ${Package} ${Version}\n' | sed -nE "s/^($1) //p"
}
missing_of() { # requirements -> those that no installed package meets
  local requirement
  read_versions < <(packages_with_status installed)
  for requirement in $1; do choose "$requirement" >/dev/null || echo "$requirement"; done
}

offered_for() { # requirements -> the packages to install. Fails with a list of all requirements that apt cannot meet.
  local requirement unmet=''
  read_versions < <(names_in "$1" | LC_ALL=C xargs apt-cache -o APT::Cmd::Pattern-Only=true policy |
    awk '/^[^ ]/ { sub(/:$/, ""); package = $0 } $1 == "Candidate:" && $2 != "(none)" { print package, $2 }')
  for requirement in $1; do
    choose "$requirement" || unmet+=$'\n'"  ${requirement//|/ or }: apt offers ${versions[${requirement%%[<>|]*}]-no such package}"
  done
  [ -z "$unmet" ] || fail "nothing was installed, because these packages are unavailable:$unmet
Add a package source that has them (on Ubuntu, enable universe), or use ./run.sh --container or ./test.sh --container."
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

# Debian also enables the service, for the next boot. An interrupted installation counts too.
unpacked_packages() { packages_with_status 'installed|unpacked|half-[a-z]+|triggers-[a-z]+' | cut -d' ' -f1 | sort -u; }
disable_new_services() { # the packages that were there before
  local file
  for file in $(comm -13 <(echo "$1") <(unpacked_packages) | xargs -r dpkg-query --listfiles |
    grep -E '^(/usr)?/lib/systemd/system/[^/]+\.(service|socket|timer|path)$|^/etc/init\.d/.'); do
    case $file in
      /etc/*) $ROOT update-rc.d "${file##*/}" disable ;;
      *) ! command -v systemctl || $ROOT systemctl disable "${file##*/}" ;;
    esac >/dev/null 2>&1 || say "warning: the new service ${file##*/} could not be disabled, and may start at the next boot." >&2
  done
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

install_missing() { # requirements, groups...
  local packages
  ROOT=
  if [ "$(id -u)" = 0 ]; then
    # Root may run this for the owner of the tree, who must still be able to write the logs there.
    [ -O . ] || STAGE_LOGS=$(mktemp -d)
  else
    sudo true 2>/dev/null || fail "packages are missing: $(paste -sd' ' <<<"$1")
Run this command as root, and then try again. Nothing else needs root.
  ${CC:+$(printf 'CC=%q ' "$CC")}$(printf %q "$PWD/tools/setup.sh") ${*:2}"
    ROOT=sudo
  fi
  packages_before=$(unpacked_packages)
  trap 'end_stage; disable_new_services "$packages_before"; remove_policy' EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM
  stage "package lists" 300 apt_update || fail "the package lists cannot be fetched (see above)"
  packages=$(offered_for "$1" | sort -u)
  say "Installing $(wc -w <<<"$packages") packages: $(paste -sd' ' <<<"$packages" | cut -c1-200)"
  forbid_services
  # shellcheck disable=SC2086
  STAGE_TAIL=30 stage "packages" "${SETUP_TIMEOUT:-1200}" apt_install $packages || fail "the packages cannot be installed (see above)"
}

[ $# -gt 0 ] || set -- build
wanted=$(requirements_of "$@" | sort -u)
mapfile -t toolchains < <(sed -n 's/^+//p' <<<"$wanted")
[ "${SETUP_TOOLCHAINS-}" != install ] || toolchains=(--install "${toolchains[@]}")
tools/toolchains.sh "${toolchains[@]}"
wanted=$(sed '/^+/d' <<<"$wanted")
missing=$(missing_of "$wanted")
if [ -n "$missing" ]; then
  install_missing "$missing" "$@"
  missing=$(missing_of "$wanted")
  [ -z "$missing" ] || fail "still missing after the installation: $(paste -sd' ' <<<"$missing")"
fi
[[ " $* " != *" build "* ]] || tools/probe_compiler.sh # it needs the C library's headers and the linker
