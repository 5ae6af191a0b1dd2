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
          args:
            - --certs-dir=/etc/rasputin/certs
            # The certificate's wildcard covers only the full names.
            - --endpoints=rasputin-0.rasputin-peer.$(NAMESPACE).svc:8880,rasputin-1.rasputin-peer.$(NAMESPACE).svc:8880,rasputin-2.rasputin-peer.$(NAMESPACE).svc:8880
            - cluster
            - init
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          volumeMounts:
            - name: certs
              mountPath: /etc/rasputin/certs
              readOnly: true
      volumes:
        - name: certs
          secret:
            secretName: rasputin-root
            defaultMode: 288  # This is 0440.
