#!/usr/bin/env bash
# Tests tools/setup.sh on a derivative of Debian, with substitutes for apt, dpkg-query, sudo and the toolchains.
set -euo pipefail
. tools/lib.sh
unset SETUP_DEBIAN SETUP_TOOLCHAINS CC
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export work PATH=$work:$PATH SETUP_OS_RELEASE=$work/os-release STAGE_LOGS=$work
printf 'ID=ubuntu\nVERSION_ID="24.04"\nID_LIKE=debian\n' >"$SETUP_OS_RELEASE"
cat >"$work/substitute" <<'S'
#!/usr/bin/env bash
declare -A offers=([libcaf-dev]=0.17.6-3)
for offer in $OFFERS; do offers[${offer%=*}]=${offer#*=}; done
arguments=$*
case ${0##*/}:$* in
  id:*) echo "${USER_ID:-1000}" ;; # so that every change of the system goes to sudo
  micromamba:*) echo "no such version" >&2 && exit 1 ;;
  ln:*) echo "$*" >>"$work/linked" ;;
  gcc:-dump*) echo "$GCC" ;;
  gcc-16:-dump*) echo 16.1.0 ;;
  gcc*:-print-file-name*) echo /opt/private/lib/libstdc++.so ;;
  gcc*:*) [ "${PROGRAM-}" != none ] && printf '#!/bin/sh\n%s\n' "${PROGRAM-}" | install /dev/stdin "${arguments##* }" ;;
  dpkg-query:--listfiles*) for name in "${@:2}"; do echo "/lib/systemd/system/$name.service /etc/init.d/$name /usr/bin/$name"; done | xargs -n 1 ;;
  dpkg-query:*) cat "$work/installed" ;;
  apt-cache:*) for name in ${arguments#*policy}; do printf '%s:\n  Candidate: %s\n' "$name" "${offers[$name]-99999999}"; done ;;
  sudo:tee*) cat ;;
  sudo:true) [ -z "${NO_SUDO-}" ] ;;
  sudo:*disable*) echo "$*" >>"$work/disabled" ;;
  sudo:*' install '*)
    for name in ${arguments#*recommends} ${DEPENDENCY-}; do echo "installed $name ${offers[$name]-99999999}"; done >>"$work/installed"
    exit "${APT_RESULT:-0}"
    ;;
esac
S
chmod +x "$work/substitute"
for name in id dpkg-query apt-cache sudo systemctl gcc gcc-16; do ln -s substitute "$work/$name"; done
: >"$work/installed"
has() { [[ $said == *"$1"* ]] || fail "expected '$1' in: $said"; }

export GCC=12.2.0 OFFERS=
if said=$(tools/setup.sh 2>&1); then fail "accepted: GCC $GCC"; fi
has 'gcc 16: the PATH has 12.2.0'
has 'tools/toolchains.sh --install gcc'
[ ! -s "$work/installed" ]

GCC=16.1.0 OFFERS='libssl-dev=1:1.1.1-1 libcjose-dev=(none) libcaf-dev=1.0.2-1'
if said=$(tools/setup.sh 2>&1); then fail "accepted: $OFFERS"; fi
has 'libssl-dev>=3: apt offers 1.1.1-1'
has 'libcjose-dev: apt offers no such package'
has 'libcaf-dev<0.18: apt offers 1.0.2-1'
[ ! -s "$work/installed" ]

OFFERS='libssl-dev=1:3.0.13-7 libboost-dev=1.74.0.3 binutils-gold=(none) binutils=2.42-4'
echo 'installed libssl-dev 1:1.1.1-1' >"$work/installed"
said=$(tools/setup.sh 2>&1) || fail "$said"
has untested
grep -q 'libssl-dev 1:3' "$work/installed"
[ "$(grep -oE '(binutils|libboost)[^ ]*' "$work/installed" | paste -sd' ')" = 'binutils libboost1.83-dev' ]

said=$(tools/setup.sh 2>&1)
[[ $said != *'package lists'* ]] || fail "the second run called apt: $said"

# The compiler is the one that Bazel will use.
said=$(GCC=12.2.0 CC=gcc-16 tools/setup.sh 2>&1) || fail "$said"
if said=$(CC=gcc-99 tools/setup.sh 2>&1); then fail "accepted a compiler that does not exist"; fi
has 'CC=gcc-99 is missing'
if said=$(CC=gcc-16 NO_SUDO=1 tools/setup.sh build run 2>&1); then fail "installed without sudo"; fi
has "CC=gcc-16 $PWD/tools/setup.sh build run"
if said=$(PROGRAM=none tools/setup.sh 2>&1); then fail "accepted a compiler without C++"; fi
has 'gcc cannot build a C++23 program'
# shellcheck disable=SC2016
if said=$(LD_LIBRARY_PATH=/opt/private/lib PROGRAM='test "$LD_LIBRARY_PATH"' tools/setup.sh 2>&1); then
  fail "accepted a compiler whose programs start only with LD_LIBRARY_PATH"
fi
has 'echo /opt/private/lib >/etc/ld.so.conf.d/'

# New services are disabled, also those of dependencies, and after a failure. An upgrade changes no service.
echo 'installed postgresql 14' >>"$work/installed"
for result in 0 100; do
  sed -i '/postgresql 9/d; /dependency/d' "$work/installed"
  : >"$work/disabled"
  said=$(APT_RESULT=$result DEPENDENCY=dependency tools/setup.sh postgresql 2>&1) || ((result)) || fail "$said"
  [ "$(paste -sd, "$work/disabled")" = 'systemctl disable dependency.service,update-rc.d dependency disable' ] ||
    fail "disabled: $(<"$work/disabled")"
done

for name in micromamba go ln; do ln -s substitute "$work/$name"; done
if said=$(USER_ID=0 tools/toolchains.sh --install go 2>&1); then fail "installed nothing, and succeeded: $said"; fi
has 'no such version'
has 'micromamba could not install go'
[ ! -e "$work/linked" ] || fail "a failed installation has replaced commands: $(<"$work/linked")"
if said=$(GCC=12.2.0 USER_ID=0 SETUP_TOOLCHAINS=install tools/setup.sh build 2>&1); then fail "succeeded: $said"; fi
has 'micromamba could not install gcc'
