# Three nodes for a trial with kind, minikube or k3s. They use the image that was loaded onto the
# machine.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: rasputin
resources:
  - namespace.yaml
  - ../base
components:
  - ../one_machine
patches:
  # The deletion of a namespace takes half of the longest grace period of its pods.
  - target:
      kind: StatefulSet
      name: rasputin
    patch: |-
      - op: replace
        path: /spec/template/spec/terminationGracePeriodSeconds
        value: 90
