# Lets the CronJob act as Rasputin's user backup, who may read everything and change nothing.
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
                - name: RASPUTIN_CERTS_DIR
                  value: /etc/rasputin/certs
              volumeMounts:
                - name: certs
                  mountPath: /etc/rasputin/certs
                  readOnly: true
          volumes:
            - name: certs
              secret:
                secretName: rasputin-backup
                defaultMode: 288  # This is 0440.
