# What `kubectl kustomize deploy/base` renders, sorted by kind, name and field.
# Written by: tests/packaging/deploy/golden_test.py --update
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin-founder
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/component: backup
    app.kubernetes.io/name: rasputin
  name: rasputin-backup
spec:
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 21600
      backoffLimit: 4
      template:
        metadata:
          annotations:
            rasputin-service: rasputin
          labels:
            app.kubernetes.io/component: backup
            app.kubernetes.io/name: rasputin
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - --endpoints=$(SERVICE):8880
            - backup
            - /var/lib/rasputin/backups
            - --keep=7
            command:
            - /usr/bin/rasputin
            env:
            - name: SERVICE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['rasputin-service']
            - name: RASPUTIN_BACKUP_OVERDUE_AFTER
              value: 30h
            - name: RASPUTIN_SECRET_FILE
              value: /etc/rasputin/secret/secret
            image: rasputin:0.5.0
            imagePullPolicy: IfNotPresent
            name: rasputin
            resources:
              limits:
                memory: 512Mi
              requests:
                cpu: 100m
                memory: 512Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            volumeMounts:
            - mountPath: /var/lib/rasputin
              name: backups
            - mountPath: /etc/rasputin/secret
              name: secret
              readOnly: true
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          volumes:
          - name: backups
            persistentVolumeClaim:
              claimName: rasputin-backup
          - name: secret
            secret:
              defaultMode: 288
              items:
              - key: secret
                path: secret
              secretName: rasputin-secret
  schedule: 17 3 * * *
  startingDeadlineSeconds: 43200
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: server
          app.kubernetes.io/name: rasputin
    ports:
    - port: 7770
    - port: 7771
    - port: 7772
    - port: 7773
    - port: 7774
    - port: 7775
    - port: 7776
    - port: 7777
    - port: 7778
    - port: 7779
    - port: 7780
    - port: 7781
    - port: 7782
    - port: 7783
    - port: 7784
    - port: 7785
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: rasputin
    - podSelector:
        matchExpressions:
        - key: rasputin-client
          operator: In
          values:
          - 'true'
    - namespaceSelector:
        matchLabels:
          rasputin-client: 'true'
      podSelector:
        matchExpressions:
        - key: rasputin-client
          operator: In
          values:
          - 'true'
    ports:
    - port: 8880
    - port: 8881
    - port: 8882
    - port: 8883
    - port: 8884
    - port: 8885
    - port: 8886
    - port: 8887
    - port: 8888
    - port: 8889
    - port: 8890
    - port: 8891
    - port: 8892
    - port: 8893
    - port: 8894
    - port: 8895
  - from:
    - podSelector:
        matchExpressions:
        - key: rasputin-client
          operator: In
          values:
          - 'true'
    - namespaceSelector:
        matchLabels:
          rasputin-client: 'true'
      podSelector:
        matchExpressions:
        - key: rasputin-client
          operator: In
          values:
          - 'true'
    ports:
    - port: 2379
  - from:
    - namespaceSelector:
        matchLabels:
          rasputin-metrics: 'true'
    ports:
    - port: 9090
  podSelector:
    matchLabels:
      app.kubernetes.io/component: server
      app.kubernetes.io/name: rasputin
      rasputin-secured: 'true'
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: server
      app.kubernetes.io/name: rasputin
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
rules:
- apiGroups:
  - apps
  resourceNames:
  - rasputin
  resources:
  - statefulsets
  verbs:
  - get
- apiGroups:
  - ''
  resourceNames:
  - rasputin-founder
  resources:
  - configmaps
  verbs:
  - get
  - patch
- apiGroups:
  - ''
  resourceNames:
  - rasputin-secret
  resources:
  - secrets
  verbs:
  - get
  - patch
- apiGroups:
  - ''
  resources:
  - namespaces
  verbs:
  - get
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rasputin
subjects:
- kind: ServiceAccount
  name: rasputin
---
apiVersion: v1
kind: Secret
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin-secret
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
spec:
  clusterIP: None
  ports:
  - appProtocol: tcp
    name: client
    port: 8880
    targetPort: client
  - appProtocol: http
    name: http
    port: 9090
    targetPort: http
  - appProtocol: tcp
    name: client-2
    port: 8881
    targetPort: 8881
  - appProtocol: tcp
    name: client-3
    port: 8882
    targetPort: 8882
  - appProtocol: tcp
    name: client-4
    port: 8883
    targetPort: 8883
  - appProtocol: tcp
    name: client-5
    port: 8884
    targetPort: 8884
  - appProtocol: tcp
    name: client-6
    port: 8885
    targetPort: 8885
  - appProtocol: tcp
    name: client-7
    port: 8886
    targetPort: 8886
  - appProtocol: tcp
    name: client-8
    port: 8887
    targetPort: 8887
  - appProtocol: tcp
    name: client-9
    port: 8888
    targetPort: 8888
  - appProtocol: tcp
    name: client-10
    port: 8889
    targetPort: 8889
  - appProtocol: tcp
    name: client-11
    port: 8890
    targetPort: 8890
  - appProtocol: tcp
    name: client-12
    port: 8891
    targetPort: 8891
  - appProtocol: tcp
    name: client-13
    port: 8892
    targetPort: 8892
  - appProtocol: tcp
    name: client-14
    port: 8893
    targetPort: 8893
  - appProtocol: tcp
    name: client-15
    port: 8894
    targetPort: 8894
  - appProtocol: tcp
    name: client-16
    port: 8895
    targetPort: 8895
  selector:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin-peer
spec:
  clusterIP: None
  ports:
  - appProtocol: tcp
    name: peer
    port: 7770
    targetPort: peer
  - appProtocol: tcp
    name: peer-2
    port: 7771
    targetPort: 7771
  - appProtocol: tcp
    name: peer-3
    port: 7772
    targetPort: 7772
  - appProtocol: tcp
    name: peer-4
    port: 7773
    targetPort: 7773
  - appProtocol: tcp
    name: peer-5
    port: 7774
    targetPort: 7774
  - appProtocol: tcp
    name: peer-6
    port: 7775
    targetPort: 7775
  - appProtocol: tcp
    name: peer-7
    port: 7776
    targetPort: 7776
  - appProtocol: tcp
    name: peer-8
    port: 7777
    targetPort: 7777
  - appProtocol: tcp
    name: peer-9
    port: 7778
    targetPort: 7778
  - appProtocol: tcp
    name: peer-10
    port: 7779
    targetPort: 7779
  - appProtocol: tcp
    name: peer-11
    port: 7780
    targetPort: 7780
  - appProtocol: tcp
    name: peer-12
    port: 7781
    targetPort: 7781
  - appProtocol: tcp
    name: peer-13
    port: 7782
    targetPort: 7782
  - appProtocol: tcp
    name: peer-14
    port: 7783
    targetPort: 7783
  - appProtocol: tcp
    name: peer-15
    port: 7784
    targetPort: 7784
  - appProtocol: tcp
    name: peer-16
    port: 7785
    targetPort: 7785
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    rasputin-backup-claim: rasputin-backup
  labels:
    app.kubernetes.io/component: server
    app.kubernetes.io/name: rasputin
  name: rasputin
spec:
  minReadySeconds: 10
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: server
      app.kubernetes.io/name: rasputin
  serviceName: rasputin-peer
  template:
    metadata:
      annotations:
        config.linkerd.io/opaque-ports: 2379,7770-7785,8880-8895
        kubectl.kubernetes.io/default-container: rasputind
        rasputin-founder: rasputin-founder
        rasputin-peer-service: rasputin-peer
        rasputin-secret: rasputin-secret
        rasputin-set: rasputin
      labels:
        app.kubernetes.io/component: server
        app.kubernetes.io/name: rasputin
        rasputin-secured: 'true'
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: server
                  app.kubernetes.io/name: rasputin
              topologyKey: topology.kubernetes.io/zone
            weight: 100
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/component: server
                app.kubernetes.io/name: rasputin
            topologyKey: kubernetes.io/hostname
      automountServiceAccountToken: false
      containers:
      - args:
        - --advertise-host=$(POD_NAME).$(PEERS).$(NAMESPACE).svc
        - --seed-peers=$(SET)-0.$(PEERS).$(NAMESPACE).svc:7770,$(SET)-1.$(PEERS).$(NAMESPACE).svc:7770,$(SET)-2.$(PEERS).$(NAMESPACE).svc:7770
        - --listen-host=0.0.0.0
        - --peer-port=7770
        - --cli-port=8880
        - --http-port=9090
        - --storage-dir=/var/lib/rasputin/data
        - --secret-file=/var/lib/rasputin/cluster-secret
        - --init-permit=/var/lib/rasputin/data/FOUNDER
        - --replace-lost-store
        - --locality=zone=$(ZONE),host=$(MACHINE)
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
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
        - name: ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: MACHINE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: FOUNDER
          valueFrom:
            fieldRef:
              fieldPath: metadata.annotations['rasputin-founder']
        - name: RASPUTIN_SECRET_FILE
          value: /var/lib/rasputin/cluster-secret
        image: rasputin:0.5.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            exec:
              command:
              - /usr/bin/rasputin
              - kubernetes
              - stop
              - --storage-dir=/var/lib/rasputin/data
              - --logfile=/proc/1/fd/1
              - --timeout=20s
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          terminationGracePeriodSeconds: 60
          timeoutSeconds: 5
        name: rasputind
        ports:
        - containerPort: 7770
          name: peer
        - containerPort: 8880
          name: client
        - containerPort: 9090
          name: http
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          terminationGracePeriodSeconds: 60
          timeoutSeconds: 2
        volumeMounts:
        - mountPath: /var/lib/rasputin
          name: data
        - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
          name: account
          readOnly: true
      enableServiceLinks: false
      initContainers:
      - args:
        - kubernetes
        - start
        - --storage-dir=/var/lib/rasputin/data
        - --config-map=$(FOUNDER)
        - --secret-name=$(SECRET)
        - --secret-copy=/var/lib/rasputin/cluster-secret
        command:
        - /usr/bin/rasputin
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: FOUNDER
          valueFrom:
            fieldRef:
              fieldPath: metadata.annotations['rasputin-founder']
        - name: SECRET
          valueFrom:
            fieldRef:
              fieldPath: metadata.annotations['rasputin-secret']
        image: rasputin:0.5.0
        imagePullPolicy: IfNotPresent
        name: start
        resources:
          limits:
            memory: 64Mi
          requests:
            cpu: 10m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /var/lib/rasputin
          name: data
        - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
          name: account
          readOnly: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: rasputin
      terminationGracePeriodSeconds: 3600
      volumes:
      - name: account
        projected:
          sources:
          - serviceAccountToken:
              expirationSeconds: 21600
              path: token
          - configMap:
              items:
              - key: ca.crt
                path: ca.crt
              name: kube-root-ca.crt
          - downwardAPI:
              items:
              - fieldRef:
                  fieldPath: metadata.namespace
                path: namespace
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/component: server
        app.kubernetes.io/name: rasputin
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
