# Saves every change to a bucket, encrypted, and keeps the restore points of the last seven days.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rasputin-s3-backup
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: s3-backup
spec:
  # A backup has one writer, so the old pod ends before the new one starts.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: rasputin
      app.kubernetes.io/component: s3-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rasputin
        app.kubernetes.io/component: s3-backup
      annotations:
        rasputin-service: rasputin
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rasputin
          image: rasputin:0.5.0
          imagePullPolicy: IfNotPresent
          command:
            - /usr/bin/rasputin
          args:
            - --endpoints=$(SERVICE):8880
            - backup
            - $(DESTINATION)
            - --key-file=/etc/rasputin/key/backup.key
            - --window=$(WINDOW)
          env:
            - name: SERVICE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['rasputin-service']
            - name: WINDOW
              value: 7d
            - name: RASPUTIN_SECRET_FILE
              value: /etc/rasputin/secret/secret
            # It is named here so that the pod does not start without it.
            - name: DESTINATION
              valueFrom:
                secretKeyRef:
                  name: rasputin-s3
                  key: DESTINATION
          envFrom:
            - secretRef:
                name: rasputin-s3
          resources:
            requests:
              cpu: 100m
              memory: 512Mi
            limits:
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: key
              mountPath: /etc/rasputin/key
              readOnly: true
            - name: secret
              mountPath: /etc/rasputin/secret
              readOnly: true
      volumes:
        - name: key
          secret:
            secretName: rasputin-backup-key
            defaultMode: 288  # This is 0440.
        - name: secret
          secret:
            secretName: rasputin-secret
            defaultMode: 288
            # With the key named, the pod starts only when a node has filled the Secret.
            items:
              - key: secret
                path: secret
