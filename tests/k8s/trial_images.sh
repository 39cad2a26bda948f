#!/usr/bin/env bash
# Builds local replacements for the public images of the manual's trial: tests/k8s/trial_images.sh FOLDER
# They have Debian's PostgreSQL and Maven's RocketMQ, with the names, variables and commands that the manifests use.
set -euo pipefail
to=$(realpath -m "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tools/setup.sh postgresql rocketmq </dev/null
mkdir -p "$to"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

add() { # files and folders of this machine: copies them with their libraries
  find -L "$@" -type f ! -path '*/jmods/*' ! -path '*/bitcode/*' ! -name 'llvmjit*' ! -name src.zip >"$work/files"
  { grep -E '/bin/|\.so$' "$work/files" | xargs ldd 2>/dev/null || :; } | sed -nE 's|^\s(.* )?(/\S+) \(0x.*|\2|p' >"$work/libraries"
  cat "$work/files" "$work/libraries" | xargs realpath -s | sort -u | xargs cp --parents --dereference -t "$root"
}
begin() { # user, its ID
  root=$work/$1 home=/home/$1 id=$2
  mkdir -p "$root$home" "$root/etc"
  echo "$1:x:$id:$id::$home:/bin/sh" >"$root/etc/passwd"
  add /bin/sh /etc/ld.so.cache # a newer GCC has its libraries outside the standard folders
}
finish() { # name of the image, folder of its programs, default command as JSON
  tools/pack_image.py "$root" "$1" "$to/${root##*/}.tar" \
    <<<"{\"User\": \"$id:$id\", \"WorkingDir\": \"$home\", \"Env\": [\"PATH=$2:/bin\"], \"Cmd\": $3}"
}

begin postgres 999
server=$(printf '%s\n' /usr/lib/postgresql/* | sort -V | tail -n 1)
add "$server"/bin/{initdb,postgres,pg_isready} "$server/lib" "${server/lib/share}" /usr/share/zoneinfo/UTC /usr/bin/locale
cat >"$root$home/start" <<'S'
echo "$POSTGRES_PASSWORD" >password
PATH=$PATH:/usr/bin initdb --no-sync --encoding=UTF8 --locale=C --username="$POSTGRES_USER" --pwfile=password data
echo 'host all all all scram-sha-256' >>data/pg_hba.conf
echo "CREATE DATABASE $POSTGRES_USER" | postgres --single -D data postgres
exec postgres -D data -c listen_addresses='*' -c unix_socket_directories=
S
finish "$(sed -n 's/^ *image: //p' k8s/trial-database.yaml)" "$server/bin" '["sh", "-e", "start"]'

begin rocketmq 3000
RMQ_VERSION=$(sed -n 's/^ *newTag: //p' k8s/components/rocketmq/kustomization.yaml)
. tools/rocketmq/env.sh
rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION"
java=$(realpath "$(command -v java)")
add "$java" "${java%/bin/java}"/{lib,conf}
add /lib/"$(gcc -print-multiarch)"/lib{crypt,dl,gcc_s,m,pthread,rt,stdc++}.so.[0-9] # for the native libraries in the jars
cp -r "$RMQ_LIB" "$root$home/lib"
for program in mqnamesrv:namesrv.NamesrvStartup mqbroker:broker.BrokerStartup mqproxy:proxy.ProxyStartup mqadmin:tools.command.MQAdminStartup; do
  cat >"$root$home/${program%:*}" <<S
export ROCKETMQ_HOME=$home
exec java \$JAVA_OPT_EXT ${RMQ_JAVA_ACCESS[*]} -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.io.tmpdir=$home \\
  --add-opens=java.base/java.nio=ALL-UNNAMED --add-opens=java.base/sun.nio.ch=ALL-UNNAMED -cp 'lib/*' org.apache.rocketmq.${program#*:} "\$@"
S
done
finish "apache/rocketmq:$RMQ_VERSION" "${java%/java}" '["sh"]'
