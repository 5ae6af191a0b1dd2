# Leaves the Job rasputin-init out. Overlays that name this folder never had it, and Kubernetes
# refuses them a new image while it exists. A patch cannot reach the base from here, so this has the
# overlay's `namespace` overwrite the Job's annotation. Any value but "false" drops an object.
namespace:
  - kind: Job
    path: metadata/annotations/config.kubernetes.io\/local-config
