#!/usr/bin/env bash
# A node: namespaces of its own with containerd, a kubelet and a kube-proxy. `k node` calls this script in the cluster's namespaces:
#   node.sh up|kill|cut|heal NAME     node.sh exec NAME COMMAND...
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
what=$1 name=$2 number=${2#n}
folder=$K8S_RUN/nodes/$name pki=$K8S_RUN/pki address=10.200.0.1$number

case $what in
  cut) ip link set "v$name" down; exit ;;
  heal) ip link set "v$name" up; exit ;;
  kill) kill -9 "$(cat "$folder/pid")"; exit ;;
  exec) exec nsenter -t "$(cat "$folder/pid")" -a -- "${@:3}" ;;
  up)
    mkdir -p "$folder"/{containerd,kubelet,log,cni}
    rm -f "$folder/connected"
    ip link del "v$name" 2>/dev/null || :
    (
      join_cgroup "node-$name" >/dev/null
      exec unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$0" inside "$name"
    ) >"$folder/log/node.log" 2>&1 </dev/null &
    child_of $! >"$folder/pid"
    ip link add "v$name" type veth peer name eth0 netns "$(cat "$folder/pid")"
    ip link set "v$name" master br0 up
    ip route replace "10.201.$number.0/24" via "$address"
    touch "$folder/connected"
    exit
    ;;
  inside) ;; # the first process of the node
esac

mount --make-rshared /
mount -t sysfs sysfs /sys
mount_cgroups
mount -t tmpfs tmpfs /run
mkdir -p /run/lock /run/xtables.lock.d /run/settings
hostname "$name"
# The kubelet wants other settings of the kernel. It is shown files with these values, and the machine keeps its own.
pretend() { # file below /proc/sys, value
  [ -e "/proc/sys/$1" ] || return 0
  echo "$2" >"/run/settings/${1//\//.}"
  mount --bind "/run/settings/${1//\//.}" "/proc/sys/$1"
}
pretend vm/overcommit_memory 1
pretend vm/panic_on_oom 0
pretend kernel/panic 10
pretend kernel/panic_on_oops 1
pretend kernel/keys/root_maxkeys 1000000
pretend kernel/keys/root_maxbytes 25000000

wait_for 20 test -e "$folder/connected"
ip link set lo up
ip addr add "$address/24" dev eth0
ip link set eth0 up
ip route add default via $control
for ((other = 1; other <= NODES; ++other)); do
  [ "$other" = "$number" ] || ip route add "10.201.$other.0/24" via "10.200.0.1$other"
done
sysctl -qw net.ipv4.ip_forward=1

cat >"$folder/cni/pods.conflist" <<C
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "cni0", "isGateway": true, "ipMasq": false, "hairpinMode": true,
   "ipam": {"type": "host-local", "dataDir": "/run/cni", "ranges": [[{"subnet": "10.201.$number.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
C
cat >"$folder/containerd.toml" <<C
version = 2
root = "$folder/containerd"
state = "/run/containerd"
oom_score = 0
[grpc]
  address = "/run/containerd/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$folder/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
C
start "$folder" containerd containerd -c "$folder/containerd.toml"
wait_for 30 ctr version
for image in "$K8S_CACHE"/images/*.tar; do ctr -n k8s.io images import "$image" >/dev/null; done

echo "nameserver $control" >"$folder/resolv.conf"
cat >"$folder/kubelet.yaml" <<C
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: false}, webhook: {enabled: true}, x509: {clientCAFile: $pki/ca.crt}}
authorization: {mode: Webhook}
tlsCertFile: $pki/kubelet-$name.crt
tlsPrivateKeyFile: $pki/kubelet-$name.key
cgroupDriver: cgroupfs
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$control]
clusterDomain: cluster.local
resolvConf: $folder/resolv.conf
failCgroupV1: false
failSwapOn: false
maxOpenFiles: 16384
oomScoreAdj: 0
evictionHard: {nodefs.available: "1Mi", imagefs.available: "1Mi", memory.available: "50Mi"}
imageGCHighThresholdPercent: 100
nodeStatusUpdateFrequency: 2s
nodeLeaseDurationSeconds: 5
syncFrequency: 5s
podLogsDir: $folder/pods
volumePluginDir: $folder/plugins
enforceNodeAllocatable: [pods]
C
start "$folder" kubelet kubelet --config "$folder/kubelet.yaml" --kubeconfig "$pki/node-$name.conf" --root-dir "$folder/kubelet" \
  --hostname-override "$name" --node-ip "$address" --node-labels "topology.kubernetes.io/zone=z$number" \
  --cert-dir "$folder/kubelet/pki" --v 1
cat >"$folder/proxy.yaml" <<C
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clientConnection: {kubeconfig: $pki/admin.conf}
clusterCIDR: 10.201.0.0/16
hostnameOverride: $name
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
oomScoreAdj: 0
nodePortAddresses: [primary]
C
start "$folder" kube-proxy kube-proxy --config "$folder/proxy.yaml"
start "$folder" netpol netpol "$pki/admin.conf" "$name"
while :; do wait -n || sleep 1; done
