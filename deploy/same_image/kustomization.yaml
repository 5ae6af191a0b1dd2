# An overlay that patches the nodes' image names this folder under `transformers`, which run after
# its patches. All other containers of Rasputin then get that image too.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - transformer.yaml
