# Lets the preStop hook and `kubectl exec` speak plaintext.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rasputin
spec:
  template:
    metadata:
      labels:
        rasputin-secured: null
    spec:
      containers:
        - name: rasputind
          env:
            - name: RASPUTIN_SECRET_FILE
              $patch: delete
