# Completes once the cluster exists, so scripts can wait for it. It also initialises nodes whose
# arguments lack --init-permit. With that flag, it cannot found a second cluster.
apiVersion: batch/v1
kind: Job
metadata:
  name: rasputin-init
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: init
  annotations:
    # See ../namespace/without_job.yaml.
    config.kubernetes.io/local-config: "false"
spec:
  backoffLimit: 60
  # Kubernetes refuses any change to a Job's pod, so the Job must be gone before the next update.
  # It expires within the nodes' minReadySeconds, so usually before their rollout ends.
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 5
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rasputin
        app.kubernetes.io/component: init
      annotations:
        rasputin-set: rasputin
        rasputin-peer-service: rasputin-peer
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
          image: rasputin:0.5.0
          imagePullPolicy: IfNotPresent
          command:
            - /usr/bin/rasputin
          args:
            - --endpoints
            - $(SET)-0.$(PEERS).$(NAMESPACE).svc:8880,$(SET)-1.$(PEERS).$(NAMESPACE).svc:8880,$(SET)-2.$(PEERS).$(NAMESPACE).svc:8880
            - cluster
            - init
            - --timeout=1m
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: SET
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['rasputin-set']
            - name: PEERS
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['rasputin-peer-service']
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
