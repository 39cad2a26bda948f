#!/usr/bin/env bash
# Fails unless the compiler that Bazel will use ($CC, or else gcc) builds a C++23 program that starts: tools/probe_compiler.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
compiler=${CC:-gcc}
unset LD_LIBRARY_PATH # Bazel passes it neither to the compiler nor to tests
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Like Dunlin, this needs symbols that the standard library has only since GCC 16.
cat >"$work/probe.cpp" <<'END'
#include <atomic>
int main() {
  std::atomic<int> value = 1;
  value.wait(0);
}
END
said=$("$compiler" -std=c++23 "$work/probe.cpp" -lstdc++ -o "$work/probe" 2>&1) || fail "$compiler cannot build a C++23 program:
$said
Install its C++ compiler (such as the package g++-16), or set CC to another compiler."

said=$("$work/probe" 2>&1) && exit
folder=$(dirname "$(realpath -m "$("$compiler" -print-file-name=libstdc++.so)")")
fail "the programs that $compiler builds do not start:
$said
The dynamic loader must find this compiler's libstdc++ without LD_LIBRARY_PATH. Run this command as root, and then try again:
  echo $(printf %q "$folder") >/etc/ld.so.conf.d/00-gcc.conf && ldconfig
Or use ./run.sh --container."
