#!/usr/bin/env bash
# Checks the toolchains, which are newer than Debian's: tools/toolchains.sh [--install] NAME...
#   gcc, python, java, maven, node, go, rust
# Each must be on the PATH, in the version below or a later one. As for Bazel, the compiler is $CC, or else gcc.
# With --install, root installs the missing ones from conda-forge, which needs micromamba.
# They go into /opt/dunlin-toolchains, and their commands into /usr/local/bin, where they precede the system's.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh

python=$(<.python-version)
declare -A OLDEST=([gcc]=16 [python]=$python [java]=25 [maven]=3.10 [node]=26 [go]=1.27 [rust]=1.100)
declare -A COMMANDS=( # the first one is checked
  [gcc]='gcc g++ c++ cc' [python]="python$python python3" [java]='javac java jar jcmd keytool' [maven]=mvn [node]='node npm npx'
  [go]='go gofmt' [rust]='rustc cargo')
declare -A PACKAGE=([gcc]=gxx_impl_linux-64 [java]=openjdk [node]=nodejs) # where conda-forge has another name
[ "$(uname -m)" = x86_64 ] || PACKAGE[gcc]=gxx_impl_linux-$(uname -m)

version_of() { # name -> 1.27.1
  case $1 in
    gcc) "${CC:-gcc}" -dumpfullversion -dumpversion ;;
    go) GOTOOLCHAIN=local go version ;;
    *) "${COMMANDS[$1]%% *}" --version ;;
  esac 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p
}
is_present() { dpkg --compare-versions "$(version_of "$1" || echo 0)" ge "${OLDEST[$1]}"; } # name

# Without a system root of its own, so that it compiles with Debian's headers and libraries.
install_gcc() { # folder
  local command target
  target=$(uname -m)-conda-linux-gnu
  rm -rf "${1:?}/$target/sysroot"
  sed -i "s|-rpath $1/lib||" "$1/lib/gcc/$target"/*/specs # or every program would name this folder
  for command in ${COMMANDS[gcc]}; do
    rm -f "/usr/local/bin/$command"
    printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$1/bin/$target-$command" >"/usr/local/bin/$command"
    chmod 755 "/usr/local/bin/$command"
  done
  # Programs need its standard library, and Clang its headers.
  mkdir -p "$1/runtime" /usr/lib/llvm-22/bin
  cp -P "$1"/lib/lib{stdc++.so.6,gcc_s.so.1}* "$1/runtime/"
  echo "$1/runtime" >/etc/ld.so.conf.d/00-dunlin-gcc.conf
  ldconfig
  echo "--gcc-install-dir=$(dirname "$(/usr/local/bin/gcc -print-libgcc-file-name)")" >/usr/lib/llvm-22/bin/"$(uname -m)"-pc-linux-gnu.cfg
}
install_toolchain() { # name
  local command folder=/opt/dunlin-toolchains/$1
  [[ $(id -u) = 0 && $(command -v micromamba) ]] || fail "--install needs root and micromamba"
  say "Installing $1 ${OLDEST[$1]} into $folder"
  (umask 022 && micromamba create --yes --always-copy --prefix "$folder" --channel conda-forge "${PACKAGE[$1]-$1}=${OLDEST[$1]}" >/dev/null) ||
    fail "micromamba could not install $1 ${OLDEST[$1]}. If conda-forge lacks that version, get it from its publisher, and put it on the PATH."
  if [ "$1" = gcc ]; then
    install_gcc "$folder"
  else
    for command in ${COMMANDS[$1]}; do ln -sf "$folder/bin/$command" /usr/local/bin/; done
  fi
  hash -r
}

installs=0 missing=() lines=''
[ "${1-}" != --install ] || { installs=1 && shift; }
for name in "$@"; do
  [ -n "${OLDEST[$name]-}" ] || fail "unknown toolchain '$name' (the top of tools/toolchains.sh lists them)"
  if ((installs)) && ! is_present "$name"; then install_toolchain "$name"; fi
  is_present "$name" && continue
  missing+=("$name")
  found="the PATH has $(version_of "$name" || echo none)"
  if [ "$name" = gcc ]; then
    [ -z "${CC-}" ] || found="CC=$CC is $(version_of gcc || echo missing)"
    found+=" (CC selects the compiler, as in CC=gcc-${OLDEST[gcc]} ./run.sh)"
  fi
  lines+=$'\n'"  $name ${OLDEST[$name]}: $found"
done
((${#missing[@]} == 0)) || fail "these toolchains are missing or too old:$lines
Put them on the PATH, or install micromamba and run this command as root:
  $(printf %q "$PWD/tools/toolchains.sh") --install ${missing[*]}"
