#!/usr/bin/env bash
# Tries this source tree in a fresh root file system of Debian: tests/fresh_system.sh 12|13|testing [COMMAND]
# A user without root or sudo is told what to install, root installs it, and the user runs ./run.sh, tools/image.sh and ./test.sh.
# COMMAND, a line for the shell, replaces these three; it gets only the packages of ./run.sh.
# On testing, only ./run.sh and the first tier run. The script needs root, micromamba, Maven, Go, Rust and about 15 GB in /var/tmp.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
case ${1-} in
  12) suite=bookworm ;;
  13) suite=trixie ;;
  testing) suite=testing ;;
  *) sed -n '2,5s/^# //p' "$0" >&2; exit 2 ;;
esac
[ "$(id -u)" = 0 ] || fail "root is needed to change the root file system"
tools/setup.sh package </dev/null
root=$(mktemp -d /var/tmp/dunlin-debian.XXXXXX)
clean_up() { # exit code
  (($1 == 0)) || fail "the test has failed. Its logs are below $root/home/builder; delete $root when you have read them."
  rm -rf --one-file-system "$root"
}
trap 'clean_up $?' EXIT
chmod 755 "$root"
source=/home/builder/dunlin

# The mounts and the processes end with the command. The network is this machine's, for the downloads.
# The outer shell stays process 1, because it reaps orphans and runuser does not.
inside() { # user, line for the shell, options of unshare...
  # shellcheck disable=SC2016
  unshare --mount --pid --fork --kill-child "${@:3}" sh -ec '
    mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; mount --rbind /sys "$0/sys"
    case $3 in *--net*) ip link set lo up ;; esac
    chroot "$0" runuser --login "$1" --command "$2"; exit' "$root" "$1" "cd $source || exit; $2" "${*:3}" </dev/null
}

say "Bootstrapping Debian $1 in $root"
# The new system finds and trusts its package mirrors as this machine does, whose mirror may be a snapshot.
validity=$(apt-config dump Acquire::Check-Valid-Until)
mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io ${validity:+"--aptopt=$validity"} "$suite" "$root"
cp /etc/hosts "$root/etc/"
mkdir -p "$root/usr/local/share/ca-certificates"
cp -r /usr/local/share/ca-certificates "$root/usr/local/share/"
# The toolchains of conda-forge would trust only the certificates that they bring.
printf 'export %s=/etc/ssl/certs/ca-certificates.crt\n' SSL_CERT_FILE PIP_CERT NODE_EXTRA_CA_CERTS >"$root/etc/profile.d/certificates.sh"
echo 'export MAVEN_OPTS=-Djavax.net.ssl.trustStore=/etc/ssl/certs/java/cacerts' >>"$root/etc/profile.d/certificates.sh"
chroot "$root" useradd --create-home --shell /bin/bash builder
mkdir "$root$source"
git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -x -C "$root$source"
git clone --quiet --bare --no-hardlinks . "$root$source/.git" # the linters compare with the last release
git -C "$root$source" config core.bare false
git -C "$root$source" reset --quiet
chroot "$root" chown -R builder: "$source"

install -m 755 "$(command -v micromamba)" "$root/usr/local/bin/"
inside root "apt-get update && apt-get install --yes --no-install-recommends ca-certificates && tools/toolchains.sh --install gcc"
if said=$(inside builder ./run.sh 2>&1); then fail "./run.sh worked without packages: $said"; fi
command=$(tail -n 1 <<<"$said")
[[ $command == *"$source/tools/setup.sh build run" ]] || fail "./run.sh does not say what to run: $said"
inside root "$command"
if [ $# -gt 1 ]; then
  inside builder "$2"
  exit
fi

# The mirrors of conda-forge may lack the newest Maven, Go and Rust, so these are copies of this machine's.
copy_toolchain() { # name, its folder, commands...
  local command
  tools/toolchains.sh "$1"
  cp -r --preserve=mode "${2:?}/." "$root/opt/$1"
  chmod -R a+rX "$root/opt/$1"
  for command in "${@:3}"; do ln -sf "/opt/$1/bin/$command" "$root/usr/local/bin/"; done
}
copy_maven() { copy_toolchain maven "$(mvn --version | sed -n 's/^Maven home: //p')" mvn; }
try_run() { # options of ./run.sh...
  say "Trying ./run.sh $*"
  # shellcheck disable=SC2016
  inside builder ": >~/run.log; ./run.sh $*"' >~/run.log 2>&1 &
    until grep -q "The console is at" ~/run.log; do kill -0 $! || { cat ~/run.log; exit 1; }; sleep 5; done
    mosquitto_pub -t hello -q 1 -r -m world && [ "$(mosquitto_sub -t hello -C 1 -W 10)" = world ] && kill $! && wait $!' --net
}
try_run
if [ "$suite" = testing ]; then
  copy_maven
  inside root "tools/toolchains.sh --install python java && tools/setup.sh build e2e"
  inside builder ./test.sh
  exit
fi
say "Trying the steps of the Containerfile"
inside root "tools/setup.sh build package"
inside builder "DUNLIN_BAZEL_STARTUP=--batch tools/image.sh --root ~/image" --net
inside root "mkdir ~builder/image/proc && mount -t proc proc ~builder/image/proc &&
  chroot --userspec=10001:10001 ~builder/image /usr/bin/dunlin version"
copy_maven
copy_toolchain go "$(go env GOROOT)" go gofmt
copy_toolchain rust "$(rustc --print sysroot)" rustc cargo
inside root "tools/toolchains.sh --install python java node && tools/setup.sh build test package"
try_run --nodes 3
inside builder "./test.sh --all"
