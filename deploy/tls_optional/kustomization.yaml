# Is the stage between an open cluster and a secure one, in both directions. The nodes accept TLS
# and plaintext, so every pod still gets in. The backups speak plaintext, which all nodes accept
# while they restart.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../backups_without_secret
patches:
  - target:
      kind: StatefulSet
      name: rasputin
    patch: |-
      - op: remove
        path: /spec/template/metadata/labels/rasputin-secured
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --tls=optional
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --tls=optional
