# Holds the cluster's secret under the key "secret", which the first pod writes. This file has no
# field `data`, not even an empty one, so that applying it leaves the key alone.
apiVersion: v1
kind: Secret
metadata:
  name: rasputin-secret
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
type: Opaque
