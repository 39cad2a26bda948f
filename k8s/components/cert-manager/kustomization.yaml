# Creates the Secret "dunlin-tls" with cert-manager and a private CA. To use a CA that clients already trust, name its Issuer or
# ClusterIssuer in certificate.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [authority.yaml, certificate.yaml]
