# Shell functions that run.sh, test.sh and other scripts share. They source this file.
#
#   . tools/lib.sh; stage "compile" 1800 bazel build //broker:dunlin

export HOME=${HOME:-/root} LC_ALL=C.UTF-8
DUNLIN_CACHE=${DUNLIN_CACHE:-$HOME/.cache/dunlin}
DUNLIN_CACHE_GB=${DUNLIN_CACHE_GB:-10}  # for Bazel's disk cache, see trim_cache
STAGE_LOGS=${STAGE_LOGS:-$PWD/.run/logs}  # each source tree has its own
STAGE_PID=
STAGE_TIMES=() # "SECONDS CPU_SECONDS NAME" of each stage that has ended
SECONDS_BETWEEN_PROGRESS=${SECONDS_BETWEEN_PROGRESS:-10}

say() { printf '%s\n' "$*"; }
fail() { printf 'error: %s\n' "$*" >&2; exit 1; }

# Prints 12 or 13 on those releases of Debian, and "untested" on its other releases and its derivatives. Fails on any other system.
# SETUP_DEBIAN=12 or 13 declares a derivative to be that release.
debian_release() {
  local file=${SETUP_OS_RELEASE:-/etc/os-release} system
  # shellcheck disable=SC1090
  system=$([ -r "$file" ] && . "$file" && echo "${ID-} ${VERSION_ID-}${ID_LIKE:+ (like $ID_LIKE)}") || system=$(uname -s)
  [ -z "${SETUP_DEBIAN-}" ] || system="debian $SETUP_DEBIAN"
  case $system in
    "debian 12" | "debian 13") echo "${system#debian }" ;;
    *debian* | *ubuntu*) echo untested ;;
    *) fail "this script needs Debian or a derivative, and this is $system. Use ./run.sh --container, or build an image:
  docker build --file Containerfile --tag dunlin .    (see docs/start/installation.md)" ;;
  esac
}

loader_of() { ldd "$1" | grep -oE '/lib[^ ]*/ld-linux[^ ]+'; } # program

# Copies a program's glibc, without the loader. Since 2.34, libc itself reads /etc/hosts and asks DNS.
copy_glibc() { # program, folder for the libraries, folder for the modules of iconv
  local from file
  from=$(dirname "$(ldd "$1" | grep -oE '/[^ ]+/libc\.so\.6')")
  mkdir -p "$2"
  for file in "$from"/lib{c,m,dl,rt,pthread,resolv}.so.[0-9]; do
    if [ -e "$file" ]; then cp -L "$file" "$2/"; fi
  done
  # iconv loads this module to read a spreadsheet's UTF-16 export.
  install -D -m 644 -t "$3" "/usr/lib/${from##*/}"/gconv/{gconv-modules,UTF-16.so}
}

elapsed() { # seconds -> 1m05s
  if (($1 < 60)); then printf '%ds' "$1"; else printf '%dm%02ds' $(($1 / 60)) $(($1 % 60)); fi
}

compilers_in_memory() { # one for each 4 GB, as in .bazelrc. A container may have less than its host.
  { cat /proc/meminfo /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null || true; } |
    awk '/^MemTotal/ { kb = $2 } /^[0-9]+$/ && $1 / 1024 < kb { kb = $1 / 1024 } END { print int(kb / 4e6 + 0.5) }'
}

# Calls Bazel for a log file: without colours, with a line of progress at most every five seconds.
# DUNLIN_BAZEL_STARTUP holds startup options, for example --output_base=DIR.
run_bazel() { # command arguments...
  local command=$1 jobs=()
  shift
  # A job that waits for a core keeps Bazel from preparing the next ones, and the groups then lose their order (tools/bazel/groups.bzl).
  # So where the memory suffices for a compiler on each core, only the cores limit the work, unless the user has set a limit.
  if [[ $command = build || $command = test ]] && (($(compilers_in_memory) >= $(nproc))); then
    grep -qsE '^[^#]*(--jobs|-j)[= ]' user.bazelrc ~/.bazelrc || jobs=(--jobs=200)
  fi
  # shellcheck disable=SC2086
  bazel ${DUNLIN_BAZEL_STARTUP:-} "$command" --curses=no --color=no --show_progress_rate_limit=5 "${jobs[@]}" "$@"
}
bazel_info() { # shellcheck disable=SC2086
  bazel ${DUNLIN_BAZEL_STARTUP:-} info "$@" 2>/dev/null
}

# Bazel never removes anything from its disk cache. This removes the files that Bazel has not
# read for the longest time. Bazel reads a file each time it uses it, and Linux records at least one such time a day.
# Files of over 16 MB go first: they are programs, which take nine tenths of the room and are linked again in seconds.
# Not so those of over 150 MB, the precompiled headers: they are not reproducible, so without them everything is compiled again.
trim_cache() { # [folder [GB that may stay]]
  find "${1:-$DUNLIN_CACHE/bazel}" -type f \( -size +16M -size -150M -printf '0.%As %s %p\n' -o -printf '%A@ %s %p\n' \) 2>/dev/null | sort -rn |
    awk -v left="${2:-$DUNLIN_CACHE_GB}" 'BEGIN { left *= 2 ^ 30 } (left -= $2) < 0 { sub(/^[^ ]+ [^ ]+ /, ""); print }' |
    xargs -r -d '\n' rm -f
}

last_line() { # of a log, short enough for one terminal line. A recent one with "[done / all]" is preferred.
  tail -c 2000 "$1" 2>/dev/null | tr '\r' '\n' |
    awk '/[^[:space:]]/ { last = $0 } /\[ *[0-9,]+ *\/ *[0-9,]+\]/ { count = $0 } END { print substr(count ? count : last, 1, 90) }'
}

# Of the whole machine, because Bazel's server and the tests' servers are not children of a stage.
cpu_seconds() { awk -v hz="$(getconf CLK_TCK)" '/^cpu / { print int(($2 + $3 + $4 + $7 + $8) / hz) }' /proc/stat; }

# Runs a command or function and returns its exit code, or 124 when it has stalled: it has printed nothing for as long as the limit.
# Its output goes to a log file. Meanwhile the last line of the log is shown now and then, and the end of the log when the command has failed.
stage() { # name, limit in seconds, command...
  local name=$1 limit=$2 begin=$SECONDS rc=0 next=$SECONDS_BETWEEN_PROGRESS now=0 checked=0 active=0 size=0 new_size cpu
  local log="$STAGE_LOGS/${name//[^a-zA-Z0-9_.-]/_}.log"
  shift 2
  mkdir -p "$STAGE_LOGS"
  say "-- $name ..."
  cpu=$(cpu_seconds)
  : >"$log"
  # The command gets a process group of its own, so that end_stage ends its children too.
  set -m
  ("$@") >>"$log" 2>&1 </dev/null &
  STAGE_PID=$!
  set +m
  while now=$((SECONDS - begin)) && kill -0 "$STAGE_PID" 2>/dev/null; do
    if ((now > checked)); then
      checked=$now new_size=$(stat -c %s "$log")
      ((new_size == size)) || size=$new_size active=$now
    fi
    # Bazel's progress lines become rarer: it waits for 15 % of the time that it has run.
    if ((now - active >= limit && now - active >= active / 4)); then
      echo "stalled: no output for $(elapsed "$limit")" >>"$log"
      end_stage
      rc=124
    elif ((now >= next)); then
      next=$((now + SECONDS_BETWEEN_PROGRESS))
      say "   $name: $(elapsed "$now")  $(last_line "$log")"
    fi
    sleep 0.2
  done
  wait "$STAGE_PID" 2>/dev/null || rc=$((rc ? rc : $?))
  STAGE_PID=
  cpu=$(($(cpu_seconds) - cpu))
  STAGE_TIMES+=("$now $cpu $name")
  if ((rc == 0)); then
    say "-- $name: done in $(elapsed "$now") (CPU time $(elapsed "$cpu"))"
  else
    say "-- $name: FAILED after $(elapsed "$now") (CPU time $(elapsed "$cpu"), exit $rc); the end of $log:"
    tail -n "${STAGE_TAIL:-60}" "$log" | sed 's/^/   | /'
  fi
  return "$rc"
}

# Ends the command that stage runs now, with all its children. Call it from a trap.
end_stage() {
  [ -n "$STAGE_PID" ] || return 0
  kill -TERM -- "-$STAGE_PID" 2>/dev/null
  for _ in $(seq 50); do
    kill -0 -- "-$STAGE_PID" 2>/dev/null || return 0
    sleep 0.1
  done
  kill -KILL -- "-$STAGE_PID" 2>/dev/null || true
}

# Kills the processes that were started with this variable, including those that have left their process group.
kill_marked() { # NAME=value
  marked_processes "$1" | xargs -r kill -TERM 2>/dev/null
  for _ in $(seq 50); do # they may remove their files
    [ -n "$(marked_processes "$1")" ] || return 0
    sleep 0.2
  done
  marked_processes "$1" | xargs -r kill -KILL 2>/dev/null
}
marked_processes() { grep -lzxF "$1" /proc/[0-9]*/environ 2>/dev/null | cut -d/ -f3; }

port_open() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; } # port

port_owner() { # port -> "java (pid 12)" where it can be told
  ss -Hltnp "sport = :$1" 2>/dev/null | sed -n 's/.*users:(("\([^"]*\)",pid=\([0-9]*\).*/\1 (pid \2)/p' | head -n 1
}
