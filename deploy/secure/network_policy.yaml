# Says which pods reach the nodes. Probes always pass, since they come from the pod's own machine.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: rasputin
      app.kubernetes.io/component: server
  # What leaves a pod is not limited, so that its preStop hook reaches the API server.
  policyTypes:
    - Ingress
  # The ports are numbers, because not every network plugin resolves their names.
  ingress:
    - ports:
        - port: 7770
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rasputin
              app.kubernetes.io/component: server
    - ports:
        - port: 8880
      from:
        # These are the Jobs, and the command line in a node's pod.
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rasputin
        - podSelector:
            matchLabels:
              rasputin-client: "true"
        - namespaceSelector:
            matchLabels:
              rasputin-client: "true"
          podSelector:
            matchLabels:
              rasputin-client: "true"
    # The nodes listen here only with deploy/etcd.
    - ports:
        - port: 2379
      from:
        - podSelector:
            matchLabels:
              rasputin-client: "true"
        - namespaceSelector:
            matchLabels:
              rasputin-client: "true"
          podSelector:
            matchLabels:
              rasputin-client: "true"
    - ports:
        - port: 9090
      from:
        - namespaceSelector:
            matchLabels:
              rasputin-metrics: "true"
