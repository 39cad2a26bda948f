# The image of all pods, made by tools/image.sh. To pull it from a registry, add newName: registry.example/dunlin.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
- name: dunlin
  newTag: 1.0.0
