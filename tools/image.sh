#!/usr/bin/env bash
# Makes the container image, without a container engine and without a base image: tools/image.sh [NAME] [--push | --to FILE | --root FOLDER]
#   NAME       default dunlin:VERSION; with a registry to push it there: registry.example/dunlin:1.0.0
#   --push     pushes it. Log in before, with `skopeo login`.
#   --to FILE  writes an archive for `docker load`, `podman load`, `kind load image-archive` or `k3s ctr images import`;
#              default dunlin-image.tar
#   --root FOLDER  only gathers the image's files in this new folder, for the Containerfile
# The image has the programs, their libraries, glibc and the certificates of public authorities, with their licenses. It has no shell.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
version=$(sed -n 's/.* version = "\(.*\)".*/\1/p' base/version.hpp)
name=dunlin:$version to=dunlin-image.tar push=0 root=
while [ $# -gt 0 ]; do
  case $1 in
    --push) push=1 ;;
    --to) to=$2; shift ;;
    --root) root=$2; shift ;;
    -*) sed -n '2,9s/^# //p' "$0"; exit 1 ;;
    *) name=$1 ;;
  esac
  shift
done
tools/setup.sh package </dev/null
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
((push)) && to=$work/image.tar
[ ! -e "$root" ] || fail "--root $root exists already"
root=${root:-$work/root}
mkdir -p "$root"/{etc/dunlin,etc/ssl/certs,var/lib/dunlin}
tools/bundle.sh "$root/usr"
ln -s usr/lib "$root/lib"

program=$root/usr/bin/dunlin
ln -sf dunlin "$program-load" # see broker/main.cpp
loader=$(loader_of "$program")
[ -e "$root$(dirname "$loader")" ] || mkdir "$root$(dirname "$loader")"
cp -L "$loader" "$root$loader"
copy_glibc "$program" "$root/usr/lib" "$root/usr/lib/$("${CC:-gcc}" -print-multiarch)/gconv"
documents=$root/usr/share/doc/dunlin
install -D -m 644 LICENSE "$documents/copyright"
mv "$root/usr/licenses" "$documents/"
tools/licenses.sh "$documents/licenses" /usr/share/ca-certificates/mozilla
cp -L /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/"
mkdir "$root/usr/lib/ssl" # where OpenSSL, and so librdkafka, looks for the system's CAs
ln -s ../../../etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
cp k8s/base/dunlin.yaml "$root/etc/dunlin/"
echo 'dunlin:x:10001:10001::/var/lib/dunlin:/none' >"$root/etc/passwd"
echo 'dunlin:x:10001:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
[ "$root" = "$work/root" ] || exit 0

tools/pack_image.py "$root" "$name" "$to" <<C
{"User": "10001:10001", "WorkingDir": "/var/lib/dunlin", "Volumes": {"/var/lib/dunlin": {}}, "Env": ["PATH=/usr/bin"],
 "Entrypoint": ["/usr/bin/dunlin"], "Cmd": ["serve", "--watch", "--config", "/etc/dunlin/dunlin.yaml"],
 "ExposedPorts": {"1883/tcp": {}}, "StopSignal": "SIGTERM",
 "Healthcheck": {"Test": ["CMD", "/usr/bin/dunlin", "health", "--config", "/etc/dunlin/dunlin.yaml"], "Interval": 10000000000},
 "Labels": {"org.opencontainers.image.title": "Dunlin", "org.opencontainers.image.version": "$version",
            "org.opencontainers.image.description": "MQTT broker for IoT and chat platforms",
            "org.opencontainers.image.licenses": "Apache-2.0"}}
C
if ((push)); then
  skopeo copy "docker-archive:$to" "docker://$name"
else
  say "$to: $name, $(du -h "$to" | cut -f1)"
fi
