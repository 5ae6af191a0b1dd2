# Undoes what deploy/s3_backup/deployment.yaml does with the secret.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rasputin-s3-backup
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
