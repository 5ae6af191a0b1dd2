# Names for peers and names for clients. Both are headless: a node is addressed as itself, and a
# client that resolves the name sees all nodes and routes to the one that leads.
#
# With the protocol `tcp`, a service mesh passes the bytes through. One that spoke HTTP/2 itself
# would answer the pings of a dead node, and could not carry the nodes' own TLS.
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
      appProtocol: tcp
    # With --stores=N, each further store takes the next port. A service mesh needs them declared.
    - {name: peer-2, port: 7771, targetPort: 7771, appProtocol: tcp}
    - {name: peer-3, port: 7772, targetPort: 7772, appProtocol: tcp}
    - {name: peer-4, port: 7773, targetPort: 7773, appProtocol: tcp}
    - {name: peer-5, port: 7774, targetPort: 7774, appProtocol: tcp}
    - {name: peer-6, port: 7775, targetPort: 7775, appProtocol: tcp}
    - {name: peer-7, port: 7776, targetPort: 7776, appProtocol: tcp}
    - {name: peer-8, port: 7777, targetPort: 7777, appProtocol: tcp}
    - {name: peer-9, port: 7778, targetPort: 7778, appProtocol: tcp}
    - {name: peer-10, port: 7779, targetPort: 7779, appProtocol: tcp}
    - {name: peer-11, port: 7780, targetPort: 7780, appProtocol: tcp}
    - {name: peer-12, port: 7781, targetPort: 7781, appProtocol: tcp}
    - {name: peer-13, port: 7782, targetPort: 7782, appProtocol: tcp}
    - {name: peer-14, port: 7783, targetPort: 7783, appProtocol: tcp}
    - {name: peer-15, port: 7784, targetPort: 7784, appProtocol: tcp}
    - {name: peer-16, port: 7785, targetPort: 7785, appProtocol: tcp}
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
      appProtocol: tcp
    - name: http
      port: 9090
      targetPort: http
      appProtocol: http
    - {name: client-2, port: 8881, targetPort: 8881, appProtocol: tcp}
    - {name: client-3, port: 8882, targetPort: 8882, appProtocol: tcp}
    - {name: client-4, port: 8883, targetPort: 8883, appProtocol: tcp}
    - {name: client-5, port: 8884, targetPort: 8884, appProtocol: tcp}
    - {name: client-6, port: 8885, targetPort: 8885, appProtocol: tcp}
    - {name: client-7, port: 8886, targetPort: 8886, appProtocol: tcp}
    - {name: client-8, port: 8887, targetPort: 8887, appProtocol: tcp}
    - {name: client-9, port: 8888, targetPort: 8888, appProtocol: tcp}
    - {name: client-10, port: 8889, targetPort: 8889, appProtocol: tcp}
    - {name: client-11, port: 8890, targetPort: 8890, appProtocol: tcp}
    - {name: client-12, port: 8891, targetPort: 8891, appProtocol: tcp}
    - {name: client-13, port: 8892, targetPort: 8892, appProtocol: tcp}
    - {name: client-14, port: 8893, targetPort: 8893, appProtocol: tcp}
    - {name: client-15, port: 8894, targetPort: 8894, appProtocol: tcp}
    - {name: client-16, port: 8895, targetPort: 8895, appProtocol: tcp}
