# Creates the namespace that an overlay names. It is not in the base, because `kubectl delete -k`
# deletes it with all that is in it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
