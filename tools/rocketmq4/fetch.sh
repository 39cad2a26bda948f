#!/usr/bin/env bash
# Downloads RocketMQ 4.9.7, and compiles the client programs against it. Does nothing the second time.
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
rmq_fetch "$RMQ4_HERE/pom.xml" "$RMQ4_LIB"
rmq_javac "$RMQ4_CLASSES" "$RMQ4_LIB/*" "${RMQ4_CLIENTS[@]}"
rmq_compile_shim
