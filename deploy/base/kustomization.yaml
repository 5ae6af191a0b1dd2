# A cluster of three nodes. Labels are written out in each manifest: what adds them is spelled
# differently by old and new kustomize, and selectors must not change by accident.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - services.yaml
  - disruption_budget.yaml
  - service_account.yaml
  - founder.yaml
  - stateful_set.yaml
  - init_job.yaml
  - backup.yaml
configurations:
  - names.yaml
# The init container and the init Job follow the nodes' image, however an overlay sets it. Only vars
# are resolved after the overlay's patches; replacements would be resolved before them.
vars:
  - name: RASPUTIN_NODE_IMAGE
    objref:
      apiVersion: apps/v1
      kind: StatefulSet
      name: rasputin
    fieldref:
      fieldpath: spec.template.spec.containers.[name=rasputind].image
