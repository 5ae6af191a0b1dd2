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
  # The claim of the backups is no object here, so it takes the name of their CronJob.
  - kind: CronJob
    fieldSpecs:
      - kind: CronJob
        path: spec/jobTemplate/spec/template/spec/volumes/persistentVolumeClaim/claimName
      - kind: StatefulSet
        path: metadata/annotations/rasputin-backup-claim
  - kind: ConfigMap
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-founder
  - kind: Secret
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/metadata/annotations/rasputin-secret
