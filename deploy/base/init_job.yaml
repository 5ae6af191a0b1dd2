# Initialises the cluster once all seeds can be reached. Safe to run again: a cluster that is
# initialised answers with its id. Applying the base after the Job expired does run it again.
apiVersion: batch/v1
kind: Job
metadata:
  name: rasputin-init
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: init
spec:
  # Attempts are 10 s to a few minutes apart: hours in which volumes and machines may appear.
  backoffLimit: 60
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rasputin
        app.kubernetes.io/component: init
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rasputin
          image: rasputin:0.2.0
          imagePullPolicy: IfNotPresent
          command:
            - /usr/bin/rasputin
          args:
            - --endpoints
            - rasputin-0.rasputin-peer:8880,rasputin-1.rasputin-peer:8880,rasputin-2.rasputin-peer:8880
            - cluster
            - init
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
