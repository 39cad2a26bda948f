#!/usr/bin/env bash
# Builds Kubernetes 1.38 and etcd from their Go modules into one program, and installs Helm beside it: tests/k8s/local/build.sh
# The first build takes about 13 minutes of processor time, and the next ones some seconds. It needs Go 1.27 and micromamba.
#   K8S_PROGRAMS  a folder that has Kubernetes and etcd already; then only our own small parts are built
#   GO_JOBS       packages that are compiled at the same time (default: one for each core)
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
mkdir -p "$K8S_CACHE"/{bin,images}
exec 9>"$K8S_CACHE/build.lock"
flock 9
programs=$("$here/../programs.sh")
ln -sfn "$programs/helm" "$K8S_CACHE/bin/helm"
cd "$here/kubernetes"
export CGO_ENABLED=0
version=$(sed -n 's/.*k8s.io\/kubernetes \(v[0-9.]*\).*/\1/p' go.mod | head -1)
minor=${version#v1.}
flags=
for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
  flags+=" -X $package.gitVersion=$version -X $package.gitMajor=1 -X $package.gitMinor=${minor%%.*} -X $package.gitTreeState=clean"
done
build() { # name package
  [ ! -L "$K8S_CACHE/bin/$1" ] || rm "$K8S_CACHE/bin/$1" # a link into K8S_PROGRAMS
  # Without inlining and debug information, it compiles sooner.
  nice -n 10 go build -p "${GO_JOBS:-$(nproc)}" -trimpath -gcflags 'all=-l -dwarf=false' -ldflags "-s -w $flags" -o "$K8S_CACHE/bin/$1" "$2"
}
parts=(etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl)
if [ -n "${K8S_PROGRAMS-}" ]; then
  for part in "${parts[@]}"; do
    [ -x "$K8S_PROGRAMS/$part" ] || { echo "K8S_PROGRAMS must be a whole path, and have $part" >&2; exit 1; }
    ln -sfn "$K8S_PROGRAMS/$part" "$K8S_CACHE/bin/$part"
  done
else
  build kubernetes .
  for part in "${parts[@]}"; do ln -sfn kubernetes "$K8S_CACHE/bin/$part"; done
fi
build addons ./addons
for part in netpol dns metrics; do ln -sfn addons "$K8S_CACHE/bin/$part"; done
