# A load test from inside of the cluster: `kubectl apply -k k8s/load`. Four pods load Dunlin together. The first one prints the
# result of all, and the others only their own:
#   kubectl -n dunlin logs -l job-name=dunlin-load,batch.kubernetes.io/job-completion-index=0 --tail=-1
# To run it again: `kubectl delete -k k8s/load`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: dunlin
resources: [job.yaml]
components: [../image]
