# Remembers which volume has founded the cluster, so that empty volumes never found a second one.
# The pods write the keys "founder" and "secured". Applying this file leaves them alone, and also
# the annotation that names the pod which is stopping.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rasputin-founder
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
