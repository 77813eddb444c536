# The permissions of the peer that drives a pool. Workers need none.
#   kubectl apply --namespace NAMESPACE -f rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gpl-pool
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gpl-pool
rules:
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [create, list, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods, events]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gpl-pool
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gpl-pool
subjects:
  - kind: ServiceAccount
    name: gpl-pool
