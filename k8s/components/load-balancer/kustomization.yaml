# External access through a load balancer that preserves client addresses, which per-address limits and bans need. It routes
# only to machines that run a pod.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |-
    apiVersion: v1
    kind: Service
    metadata: {name: dunlin}
    spec: {type: LoadBalancer, externalTrafficPolicy: Local}
