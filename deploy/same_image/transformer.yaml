# Copies the image of the container rasputind.
apiVersion: builtin
kind: ReplacementTransformer
metadata:
  name: rasputin-same-image
replacements:
  - source:
      kind: StatefulSet
      name: rasputin
      fieldPath: spec.template.spec.containers.[name=rasputind].image
    targets:
      - select: {kind: StatefulSet, name: rasputin}
        fieldPaths:
          - spec.template.spec.initContainers.[name=start].image
      - select: {kind: Deployment, name: rasputin-s3-backup}
        fieldPaths:
          - spec.template.spec.containers.[name=rasputin].image
      - select: {kind: CronJob, name: rasputin-backup}
        fieldPaths:
          - spec.jobTemplate.spec.template.spec.containers.[name=rasputin].image
