# Adds TLS, authentication and a network policy to deploy/base. It needs the Secrets rasputin-node,
# rasputin-root and rasputin-backup; docs/operate/kubernetes.md says how to make them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network_policy.yaml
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
        path: /spec/template/spec/containers/0/args/-
        value: --certs-dir=/etc/rasputin/certs
