# Takes a backup every night, and keeps the last seven on a volume of their own. The nodes' init
# container claims that volume, because `kubectl delete -k` would delete a claim that stood here.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: rasputin-backup
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: backup
spec:
  schedule: 17 3 * * *
  concurrencyPolicy: Forbid
  # Without a deadline, a CronJob that has missed 100 runs may never start again.
  startingDeadlineSeconds: 43200
  jobTemplate:
    spec:
      backoffLimit: 4
      # A Job that hangs would forbid all later ones. A backup cannot last longer than this anyway.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            app.kubernetes.io/name: rasputin
            app.kubernetes.io/component: backup
          annotations:
            rasputin-service: rasputin
        spec:
          # A pod that has failed stays, so that its log can be read.
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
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
                - /var/lib/rasputin/backups
                - --keep=7
              env:
                - name: SERVICE
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['rasputin-service']
                # This is --overdue-after. Change it together with the schedule.
                - name: RASPUTIN_BACKUP_OVERDUE_AFTER
                  value: 30h
                - name: RASPUTIN_SECRET_FILE
                  value: /etc/rasputin/secret/secret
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
                - name: backups
                  mountPath: /var/lib/rasputin
                - name: secret
                  mountPath: /etc/rasputin/secret
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: rasputin-backup
            - name: secret
              secret:
                secretName: rasputin-secret
                defaultMode: 288  # This is 0440.
                # With the key named, the pod starts only when a node has filled the Secret.
                items:
                  - key: secret
                    path: secret
