# Gives deploy/base certificates instead of the shared secret. It needs the Secrets rasputin-node,
# rasputin-root and rasputin-backup; docs/operate/kubernetes.md says how to make them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../backups_without_secret
patches:
  - path: stateful_set.yaml
  - path: backup.yaml
  # With a target, the Deployment may be missing.
  - path: s3_backup.yaml
    target:
      kind: Deployment
      name: rasputin-s3-backup
  # A merge would replace all arguments of the base.
  - target:
      kind: StatefulSet
      name: rasputin
    patch: |-
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --secret-name=
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --certs-dir=/etc/rasputin/certs
  # Nodes that run with certificates stay protected, whatever labels their pods were made with.
  - target:
      kind: NetworkPolicy
      name: rasputin
    patch: |-
      - op: remove
        path: /spec/podSelector/matchLabels/rasputin-secured
