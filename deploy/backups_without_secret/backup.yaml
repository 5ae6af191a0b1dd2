# Undoes what deploy/base/backup.yaml does with the secret.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: rasputin-backup
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
            - name: rasputin
              env:
                - name: RASPUTIN_SECRET_FILE
                  $patch: delete
              volumeMounts:
                - mountPath: /etc/rasputin/secret
                  $patch: delete
          volumes:
            - name: secret
              $patch: delete
