# Lets a pod read its own StatefulSet and namespace, change the objects of founder.yaml and
# secret.yaml, and claim the volume of backup.yaml. It can neither see nor create another Secret,
# and can change or delete no claim.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
rules:
  - apiGroups:
      - apps
    resources:
      - statefulsets
    resourceNames:
      - rasputin
    verbs:
      - get
  - apiGroups:
      - ""
    resources:
      - configmaps
    resourceNames:
      - rasputin-founder
    verbs:
      - get
      - patch
  - apiGroups:
      - ""
    resources:
      - secrets
    resourceNames:
      - rasputin-secret
    verbs:
      - get
      - patch
  - apiGroups:
      - ""
    resources:
      - namespaces
    verbs:
      - get
  # Kubernetes cannot limit `create` to a name.
  - apiGroups:
      - ""
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: rasputin
  labels:
    app.kubernetes.io/name: rasputin
    app.kubernetes.io/component: server
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: rasputin
subjects:
  - kind: ServiceAccount
    name: rasputin
