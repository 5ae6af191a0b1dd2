# Gives the nodes their certificate. The probes use the HTTP port, which stays plaintext.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rasputin
spec:
  template:
    spec:
      containers:
        - name: rasputind
          env:
            # With it, the preStop hook and `kubectl exec` may inspect the cluster.
            - name: RASPUTIN_CERTS_DIR
              value: /etc/rasputin/certs
            - name: RASPUTIN_SECRET_FILE
              $patch: delete
          volumeMounts:
            # With a subPath, a renewed Secret would never reach a running pod.
            - name: certs
              mountPath: /etc/rasputin/certs
              readOnly: true
      volumes:
        - name: certs
          secret:
            secretName: rasputin-node
            # This is 0440, which readers of YAML disagree about. The node reads through fsGroup.
            defaultMode: 288
