# Takes the cluster's secret from the pods of both backups. Only other components name this one.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: backup.yaml
  # With a target, the Deployment may be missing.
  - path: s3_backup.yaml
    target:
      kind: Deployment
      name: rasputin-s3-backup
