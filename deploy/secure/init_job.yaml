# Lets the Job act as Rasputin's user root. Its process stays unprivileged.
apiVersion: batch/v1
kind: Job
metadata:
  name: rasputin-init
spec:
  template:
    spec:
      securityContext:
        fsGroup: 65532
      containers:
        - name: rasputin
          env:
            - name: RASPUTIN_CERTS_DIR
              value: /etc/rasputin/certs
          volumeMounts:
            - name: certs
              mountPath: /etc/rasputin/certs
              readOnly: true
      volumes:
        - name: certs
          secret:
            secretName: rasputin-root
            defaultMode: 288  # This is 0440.
