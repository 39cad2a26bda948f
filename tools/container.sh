# Runs ./run.sh or ./test.sh in a Debian container. They source this file first, so it must suit Bash 3.2 and the tools of macOS.
#   CONTAINER_ENGINE  podman or docker; default: the first of them that works
#   CONTAINER_PORTS   the ports that ./run.sh publishes on 127.0.0.1; default: those of the sample configuration and the options
# shellcheck shell=bash

is_debian_or_derivative() {
  [ -n "${SETUP_DEBIAN-}" ] || grep -Eqs '^ID(_LIKE)?=.*(debian|ubuntu)' "${SETUP_OS_RELEASE:-/etc/os-release}"
}

container_engine() {
  local engine
  for engine in ${CONTAINER_ENGINE:-podman docker}; do
    if command -v "$engine" >/dev/null && "$engine" info >/dev/null; then
      echo "$engine"
      return
    fi
  done
  echo "error: no container engine is available. Install and start Podman or Docker, or use Debian without --container." >&2
  return 1
}

default_ports() { # arguments of run.sh...
  local nodes=1 n
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    case $1:${2-} in
      --nodes:[1-9]) nodes=$2 ;;
      --rocketmq:*) echo 8081 9876 10911 ;;
      --rocketmq4:*) echo 9876 10911 ;;
      --kafka:*) echo 9092 ;;
    esac
    shift
  done
  for ((n = 0; n < 10 * nodes; n += 10)); do echo $((1883 + n)) $((8080 + n)) $((8083 + n)); done
}

setup_groups_of_run() { # arguments of run.sh... -> the groups of tools/setup.sh that they need
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    case $1:${2-} in
      --nodes:[2-9] | --postgresql:*) echo postgresql ;;
      --rocketmq:* | --rocketmq4:* | --kafka:*) echo rocketmq ;;
      --webhook:*) echo python ;;
    esac
    shift
  done | sort -u | xargs
}

exec_in_container() { # script, its arguments...
  local engine name options port relay=61000 relays='' groups=e2e image
  engine=$(container_engine) || exit 1
  name=dunlin-${1%.sh}-$(pwd | cksum | cut -d' ' -f1)
  # Without label=disable, SELinux denies access to the checkout.
  options=(--rm --init --name "$name" --shm-size 1g --stop-timeout 90 --security-opt label=disable --volume "$PWD:/source"
    --volume "$name-home:/root" --volume dunlin-cache:/root/.cache/dunlin --env TEST_WORKERS --env DUNLIN_CACHE_GB)
  if [ -t 0 ] && [ -t 1 ]; then options+=(--interactive --tty); fi
  if [ "$1" = run.sh ]; then
    groups=$(setup_groups_of_run "$@")
    for port in ${CONTAINER_PORTS:-$(default_ports "$@")}; do
      relay=$((relay + 1))
      relays="$relays $relay:$port"
      options+=(--publish "127.0.0.1:$port:$relay")
    done
    options+=(--volume "$name-database:/var/tmp" --env "CONTAINER_RELAYS=$relays" --env "CONTAINER_SHELL=$engine exec -it $name bash")
  elif echo "$*" | grep -Eq -e '--all|--long|--sanitize|clients|packaging|faults|backends'; then
    echo "The container is privileged, because these tests can create network namespaces and loop devices."
    options+=(--privileged)
    groups='test package'
  fi
  image=localhost/dunlin-scripts${groups:+:${groups// /-}}
  echo "Running ./$1 in a Debian container with $engine. The first run builds its image."
  "$engine" build --file Containerfile --target scripts --build-arg "SETUP_GROUPS=$groups" --tag "$image" . || exit 1
  exec "$engine" run "${options[@]}" "$image" tools/container_entry.sh "$@"
}

# Returns if the script can run on this system and --container is not given. Otherwise, it exits with the container's exit code.
run_in_container_if_needed() { # script, its arguments...
  local native=0 requested=0 command=("$1")
  shift
  if is_debian_or_derivative; then native=1; fi
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    case $1 in
      --container) requested=1 ;;
      -h | --help) native=1 ;;
      --no-build) [ ! -x .run/dunlin ] || native=1 ;;
    esac
    [ "$1" = --container ] || command+=("$1")
    shift
  done
  ((native && !requested)) || exec_in_container "${command[@]}" ${1+"$@"}
}
