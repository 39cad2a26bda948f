#!/usr/bin/env bash
# Downloads RocketMQ 4.9.7, and compiles the client programs against it. Does nothing the second time.
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
rmq_fetch "$RMQ4_HERE/pom.xml" "$RMQ4_LIB"
rmq_javac "$RMQ4_CLASSES" "$RMQ4_LIB/*" "${RMQ4_CLIENTS[@]}"
# RocketMQ 4 has no setting for the address that it binds.
if [ ! "$RMQ4_SHIM" -nt "$RMQ_HERE/loopback_bind.c" ]; then
  cc -O2 -shared -fPIC -o "$RMQ4_SHIM.$$" "$RMQ_HERE/loopback_bind.c" -ldl
  mv "$RMQ4_SHIM.$$" "$RMQ4_SHIM"
fi
