# Tells kustomize where else the names of objects stand, so that namePrefix and nameSuffix reach
# them. The arguments of the containers take the names from these annotations.
nameReference:
  - kind: Service
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-peer-service
      - kind: CronJob
        path: spec/jobTemplate/spec/template/metadata/annotations/rasputin-service
  - kind: StatefulSet
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-set
      - kind: Role
        path: rules/resourceNames
  - kind: ConfigMap
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-founder
  - kind: Secret
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-secret
