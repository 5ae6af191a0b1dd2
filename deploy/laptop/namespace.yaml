# `kubectl delete -k` deletes a namespace with all its volumes, so only this trial has one.
apiVersion: v1
kind: Namespace
metadata:
  name: rasputin
