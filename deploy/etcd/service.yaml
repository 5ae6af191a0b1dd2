# Gives the clients of etcd's API one address for all ready nodes. It is not headless, because these
# clients do not look for the leader, and not all of them resolve a name again when a pod has moved.
apiVersion: v1
kind: Service
metadata:
  name: rasputin-etcd
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
spec:
  selector:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
  ports:
    - name: etcd
      port: 2379
      targetPort: etcd
      appProtocol: tcp
