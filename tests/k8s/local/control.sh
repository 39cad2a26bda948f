#!/usr/bin/env bash
# The first process in the namespaces of a cluster. It starts the control plane and the nodes; all of them end with it.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
pki=$K8S_RUN/pki
mount -t sysfs sysfs /sys
mount_cgroups
mount -t tmpfs tmpfs /run
mkdir -p /run/lock
hostname control
ip link set lo up
ip link add br0 type bridge
ip addr add $control/24 dev br0
ip link set br0 up
sysctl -qw net.ipv4.ip_forward=1
part() { start "$K8S_RUN" "$1" "$@"; }

part etcd --data-dir "$K8S_RUN/etcd" --unsafe-no-fsync --log-level warn \
  --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster default=http://127.0.0.1:2380
wait_for 60 curl -sf http://127.0.0.1:2379/health
part kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $control --bind-address 0.0.0.0 --secure-port 6443 \
  --tls-cert-file "$pki/apiserver.crt" --tls-private-key-file "$pki/apiserver.key" --client-ca-file "$pki/ca.crt" \
  --kubelet-client-certificate "$pki/apiserver-kubelet.crt" --kubelet-client-key "$pki/apiserver-kubelet.key" \
  --kubelet-certificate-authority "$pki/ca.crt" --kubelet-preferred-address-types InternalIP \
  --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$pki/accounts.pub" \
  --service-account-signing-key-file "$pki/accounts.key" --service-cluster-ip-range 10.202.0.0/16 \
  --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction --enable-aggregator-routing \
  --requestheader-client-ca-file "$pki/ca.crt" --requestheader-allowed-names front-proxy \
  --requestheader-username-headers X-Remote-User --requestheader-group-headers X-Remote-Group \
  --requestheader-extra-headers-prefix X-Remote-Extra- \
  --proxy-client-cert-file "$pki/front-proxy.crt" --proxy-client-key-file "$pki/front-proxy.key" --v 1
export KUBECONFIG=$pki/admin.conf
wait_for 120 kubectl get --raw /readyz

# A node counts as lost after 10 s without news, and autoscalers look every 3 s, so that tests need not wait for minutes.
part kube-controller-manager --kubeconfig "$pki/controller-manager.conf" --root-ca-file "$pki/ca.crt" \
  --service-account-private-key-file "$pki/accounts.key" --use-service-account-credentials --leader-elect=false \
  --cluster-signing-cert-file "$pki/ca.crt" --cluster-signing-key-file "$pki/ca.key" --bind-address 127.0.0.1 \
  --node-monitor-period 1s --node-monitor-grace-period 10s --horizontal-pod-autoscaler-sync-period 3s \
  --horizontal-pod-autoscaler-initial-readiness-delay 5s --horizontal-pod-autoscaler-cpu-initialization-period 10s
part kube-scheduler --kubeconfig "$pki/scheduler.conf" --leader-elect=false --bind-address 127.0.0.1
part dns "$pki/admin.conf" $control:53
part metrics "$pki/admin.conf" $control:4443 "$pki/apiserver.crt" "$pki/apiserver.key"
wait_for 30 kubectl apply -f "$here/metrics.yaml" # its namespace comes a moment after the API server

# Eight volumes on each node, which are folders there.
{
  cat <<V
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
V
  for ((i = 1; i <= NODES; ++i)); do
    for volume in a b c d e f g h; do
      mkdir -p "$K8S_RUN/nodes/n$i/volumes/$volume"
      cat <<V
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: n$i-$volume}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: $K8S_RUN/nodes/n$i/volumes/$volume}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n$i]}]}]}}
V
    done
  done
} | kubectl apply -f - >"$K8S_RUN/log/apply.log" 2>&1
for ((i = 1; i <= NODES; ++i)); do "$here/node.sh" up "n$i" & done
for ((i = 1; i <= NODES; ++i)); do
  wait_for 120 kubectl get node "n$i" && kubectl wait --for=condition=Ready "node/n$i" --timeout 120s
done
ip route add 10.202.0.0/16 via 10.200.0.11 # to Services, by the proxy of the first node
wait_for 60 kubectl -n default get serviceaccount default
echo "$NODES nodes, ready after $SECONDS s" >"$K8S_RUN/ready.new"
mv "$K8S_RUN/ready.new" "$K8S_RUN/ready"
while :; do wait -n || sleep 1; done
