# Runs tests/clients/go/writer. Its lists lie outside of the machine, so they outlast a reset.
apiVersion: apps/v1
kind: Deployment
metadata: {name: writer}
spec:
  selector:
    matchLabels: {app: writer}
  template:
    metadata:
      labels: {app: writer, rasputin-client: "true"}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: writer
          image: tools:1
          command: [/writer, /writes]
          volumeMounts:
            - {name: writes, mountPath: /writes}
            - {name: certs, mountPath: /certs}
            - {name: web, mountPath: /web}
      volumes:
        - name: writes
          hostPath: {path: /share/writes}
        - name: certs
          secret: {secretName: rasputin-root, optional: true, defaultMode: 256}
        - name: web
          secret: {secretName: web, optional: true, defaultMode: 256}
