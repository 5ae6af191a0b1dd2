# Lets every pod of the Kubernetes cluster read and change all data. The Secret stays unused, and
# the network policy selects no pod.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../backups_without_secret
patches:
  - path: stateful_set.yaml
  # A merge would replace all arguments of the base.
  - target:
      kind: StatefulSet
      name: rasputin
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --tls=off
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --tls=off
