# A cluster of three nodes. Labels are written out in each manifest: what adds them is spelled
# differently by old and new kustomize, and selectors must not change by accident.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - services.yaml
  - disruption_budget.yaml
  - service_account.yaml
  - founder.yaml
  - secret.yaml
  - network_policy.yaml
  - stateful_set.yaml
  - backup.yaml
configurations:
  - names.yaml
