# deploy/base with a keyspace that serves etcd's API at rasputin-etcd:2379. Name this folder in the
# place of the base. The components can be added to either.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - service.yaml
patches:
  # A merge would replace all arguments of the base.
  - target:
      kind: StatefulSet
      name: rasputin
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --etcd-keyspace=etcd
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value:
          name: etcd
          containerPort: 2379
