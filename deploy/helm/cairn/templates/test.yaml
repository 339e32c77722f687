apiVersion: v1
kind: Pod
metadata:
  {{- include "cairn.metadata" (list . "-doctor") | nindent 2 }}
    app.kubernetes.io/component: hook
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "cairn.commandPod" (list . (list (list "doctor"))) | nindent 2 }}
