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
      # An apply over an open cluster must not cut its clients off before any node has restarted.
      rasputin-secured: "true"
  # What leaves a pod is not limited, so that its preStop hook reaches the API server.
  policyTypes:
    - Ingress
  # The ports are numbers, because not every network plugin resolves their names. Each of up
  # to 16 stores of a node has one for peers and one for clients. Not every plugin knows endPort.
  ingress:
    - ports: [
        {port: 7770}, {port: 7771}, {port: 7772}, {port: 7773},
        {port: 7774}, {port: 7775}, {port: 7776}, {port: 7777},
        {port: 7778}, {port: 7779}, {port: 7780}, {port: 7781},
        {port: 7782}, {port: 7783}, {port: 7784}, {port: 7785}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rasputin
              app.kubernetes.io/component: server
    - ports: [
        {port: 8880}, {port: 8881}, {port: 8882}, {port: 8883},
        {port: 8884}, {port: 8885}, {port: 8886}, {port: 8887},
        {port: 8888}, {port: 8889}, {port: 8890}, {port: 8891},
        {port: 8892}, {port: 8893}, {port: 8894}, {port: 8895}]
      from:
        # These are the Jobs, and the command line in a node's pod.
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rasputin
        # An overlay's common labels are added to every `matchLabels`, but clients do not have them.
        - podSelector:
            matchExpressions:
              - {key: rasputin-client, operator: In, values: ["true"]}
        - namespaceSelector:
            matchLabels:
              rasputin-client: "true"
          podSelector:
            matchExpressions:
              - {key: rasputin-client, operator: In, values: ["true"]}
    # The nodes listen here only with deploy/etcd.
    - ports:
        - port: 2379
      from:
        - podSelector:
            matchExpressions:
              - {key: rasputin-client, operator: In, values: ["true"]}
        - namespaceSelector:
            matchLabels:
              rasputin-client: "true"
          podSelector:
            matchExpressions:
              - {key: rasputin-client, operator: In, values: ["true"]}
    - ports:
        - port: 9090
      from:
        - namespaceSelector:
            matchLabels:
              rasputin-metrics: "true"
