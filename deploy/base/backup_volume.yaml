# The volume of the nightly backups, which must outlive its cluster. Create it once with
# `kubectl apply -f`. The annotation keeps it out of what kustomize renders, so `kubectl delete -k`
# spares it, while a namePrefix still reaches the CronJob's claimName.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rasputin-backup
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: backup
  annotations:
    config.kubernetes.io/local-config: "true"
spec:
  accessModes:
    - ReadWriteOnce
  resources:
    requests:
      # It must hold eight backups, because the oldest goes only after a new one is complete.
      storage: 40Gi
