# Names for peers and names for clients. Both are headless: a node is addressed as itself, and a
# client that resolves the name sees all nodes and routes to the one that leads.
---
apiVersion: v1
kind: Service
metadata:
  name: rasputin-peer
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
spec:
  clusterIP: None
  # Nodes must find one another before the cluster is initialised, which is what makes them ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
  ports:
    - name: peer
      port: 7770
      targetPort: peer
    # With --stores=N, each further store takes the next port. A service mesh needs them declared.
    - {name: peer-2, port: 7771, targetPort: 7771}
    - {name: peer-3, port: 7772, targetPort: 7772}
    - {name: peer-4, port: 7773, targetPort: 7773}
    - {name: peer-5, port: 7774, targetPort: 7774}
    - {name: peer-6, port: 7775, targetPort: 7775}
    - {name: peer-7, port: 7776, targetPort: 7776}
    - {name: peer-8, port: 7777, targetPort: 7777}
    - {name: peer-9, port: 7778, targetPort: 7778}
    - {name: peer-10, port: 7779, targetPort: 7779}
    - {name: peer-11, port: 7780, targetPort: 7780}
    - {name: peer-12, port: 7781, targetPort: 7781}
    - {name: peer-13, port: 7782, targetPort: 7782}
    - {name: peer-14, port: 7783, targetPort: 7783}
    - {name: peer-15, port: 7784, targetPort: 7784}
    - {name: peer-16, port: 7785, targetPort: 7785}
---
apiVersion: v1
kind: Service
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
  ports:
    - name: client
      port: 8880
      targetPort: client
    - name: http
      port: 9090
      targetPort: http
