# The nodes. The first three are the seeds, which --seed-peers names.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
  annotations:
    # The init container creates this claim for backup.yaml, unless it exists.
    rasputin-backup-claim: rasputin-backup
spec:
  replicas: 3
  serviceName: rasputin-peer
  # All at once: no node is ready before all were there to be initialised.
  podManagementPolicy: Parallel
  # Many versions of Kubernetes do not wait so long between Parallel pods of an update, only for
  # readiness. So a node is ready when the others reach it and it has caught up.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: rasputin
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: rasputin
        app.kubernetes.io/component: server
        # The network policy applies to pods with this label.
        rasputin-secured: "true"
      annotations:
        kubectl.kubernetes.io/default-container: rasputind
        # For a headless Service, Linkerd takes the protocols from here. See services.yaml.
        config.linkerd.io/opaque-ports: 2379,7770-7785,8880-8895
        # See names.yaml.
        rasputin-set: rasputin
        rasputin-peer-service: rasputin-peer
        rasputin-founder: rasputin-founder
        rasputin-secret: rasputin-secret
    spec:
      serviceAccountName: rasputin
      # The volume "account" takes the place of the usual token.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A pod that is scaled away has this long to give its replicas to others, and one that
      # restarts waits so long for another that is down. Any other stop takes seconds.
      terminationGracePeriodSeconds: 3600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Two nodes on one machine would lose the quorum with it. Required, since a pod that waits
          # for a machine is seen, and two that share one are not.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: rasputin
                  app.kubernetes.io/component: server
          # Preferred, since a cluster may have fewer zones than nodes.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: rasputin
                    app.kubernetes.io/component: server
      initContainers:
        # It gives the first volume of pod 0 the file of --init-permit, and no other volume ever.
        # It also copies the Secret to the volume, and fills the Secret if that is empty.
        - name: start
          image: rasputin:0.5.0
          imagePullPolicy: IfNotPresent
          command:
            - /usr/bin/rasputin
          args:
            - kubernetes
            - start
            - --storage-dir=/var/lib/rasputin/data
            - --config-map=$(FOUNDER)
            - --secret-name=$(SECRET)
            - --secret-copy=/var/lib/rasputin/cluster-secret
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
          # With this, `kubectl describe` shows why a pod does not start.
          terminationMessagePolicy: FallbackToLogsOnError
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
          volumeMounts:
            - name: data
              mountPath: /var/lib/rasputin
            - name: account
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      containers:
        - name: rasputind
          image: rasputin:0.5.0
          imagePullPolicy: IfNotPresent
          # Names end in "svc": the resolver's search list adds the cluster's domain, whatever it
          # is. What a node advertises must be, letter by letter, its entry in --seed-peers.
          args:
            - --advertise-host=$(POD_NAME).$(PEERS).$(NAMESPACE).svc
            - --seed-peers=$(SET)-0.$(PEERS).$(NAMESPACE).svc:7770,$(SET)-1.$(PEERS).$(NAMESPACE).svc:7770,$(SET)-2.$(PEERS).$(NAMESPACE).svc:7770
            # Every address, of IPv6 too.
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
            # Kubernetes copies this label from the machine since 1.35. An empty zone is ignored.
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # The hook takes a lock in this ConfigMap, so that pods stop one at a time.
            - name: FOUNDER
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['rasputin-founder']
            # With it, the hook and `kubectl exec` act as Rasputin's user root.
            - name: RASPUTIN_SECRET_FILE
              value: /var/lib/rasputin/cluster-secret
          lifecycle:
            preStop:
              exec:
                command:
                  - /usr/bin/rasputin
                  - kubernetes
                  - stop
                  - --storage-dir=/var/lib/rasputin/data
                  # Kubernetes drops the output of a hook, so it also goes to the container's log.
                  - --logfile=/proc/1/fd/1
                  # The API server has so long for its first answer.
                  - --timeout=20s
          ports:
            - name: peer
              containerPort: 7770
            - name: client
              containerPort: 8880
            - name: http
              containerPort: 9090
          # No restart depends on a quorum, because it would make an outage worse. /healthz answers as
          # soon as the process does; /readyz once the node has arrived: it is initialised, the others
          # that are there reach it, and it has caught up with them, or ten minutes have passed. It
          # fails while most nodes are down or out of reach, and during a stop.
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A node that hangs would otherwise be killed only after the pod's hour.
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # The node fits its caches and buffers to the limit of memory; a quarter caches data.
          # No CPU limit: a throttled process does not renew its leases in time.
          resources:
            requests:
              cpu: 500m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: data
              mountPath: /var/lib/rasputin
            - name: account
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      volumes:
        - name: account
          projected:
            sources:
              # The kubelet renews a token when a fifth of its time is left, but not while the pod
              # terminates. So that fifth must outlast the grace period.
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 21600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: rasputin
          app.kubernetes.io/component: server
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 20Gi
