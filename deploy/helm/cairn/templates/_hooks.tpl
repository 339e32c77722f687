{{/*
The spec of a pod that runs a command of cairn with the credentials of an administrator. The argument is a dict with
root, words, account, and optionally isEarly. An early pod runs before the secrets of a new release exist.
*/}}
{{- define "cairn.commandPod" -}}
{{- $isEarly := .isEarly | default false -}}
{{- $client := (include "cairn.certificates" .root | fromJson).client -}}
{{- /* Members that a resize removes must not be used as endpoints, so this is not the client service. */ -}}
{{- $endpoints := list -}}
{{- range until (int .root.Values.size) -}}
  {{- $pod := printf "%s-%d" (include "cairn.name" $.root) . -}}
  {{- $endpoints = append $endpoints (include "cairn.clientUrl" (list $.root $pod)) -}}
{{- end -}}
{{ include "cairn.pod" .root }}
restartPolicy: Never
automountServiceAccountToken: true
serviceAccountName: {{ .account }}
containers:
  - name: cairn
    {{- include "cairn.container" .root | nindent 4 }}
    command: {{ prepend .words "cairn" | toJson }}
    env:
      - { name: ETCDCTL_ENDPOINTS, value: {{ join "," $endpoints | quote }} }
      - { name: ETCDCTL_DIAL_TIMEOUT, value: 30s }
      - { name: ETCDCTL_COMMAND_TIMEOUT, value: 30s }
      {{- include "cairn.clientEnv" (list .root $isEarly) | trim | nindent 6 }}
    resources:
      requests: { cpu: 10m, memory: 64Mi }
      {{- /* A resource quota may require a CPU limit of all pods. */}}
      limits: {{ pick (include "cairn.resources" .root | fromJson).limits "cpu" | merge (dict "memory" "256Mi") | toJson }}
    terminationMessagePolicy: FallbackToLogsOnError
{{- with $client }}
    volumeMounts:
      - { name: client-tls, mountPath: /tls/client, readOnly: true }
volumes:
  - name: client-tls
    secret: { secretName: {{ .secret | quote }}, defaultMode: 288, optional: {{ $isEarly }} }
{{- end }}
{{- end -}}

{{/* The annotations of a hook. The argument is a dict with Helm's events, Argo CD's phase, and the weight. */}}
{{- define "cairn.hookAnnotations" -}}
annotations:
  helm.sh/hook: {{ .events }}
  helm.sh/hook-weight: {{ .weight | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  helm.sh/hook-output-log-policy: hook-failed
  argocd.argoproj.io/hook: {{ .phase }}
{{- end -}}

{{/* A job that runs as a hook. The argument is a dict with root, name, pod, and the keys for its annotations. */}}
{{- define "cairn.hookJob" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "cairn.metadata" (list .root (printf "-%s" .name)) | nindent 2 }}
  {{- include "cairn.hookAnnotations" . | nindent 2 }}
spec:
  backoffLimit: 4
  {{- /* With this status, the job has rejected the change. A later attempt could act after Helm has given up. */}}
  podFailurePolicy:
    rules:
      - { action: FailJob, onExitCodes: { operator: In, values: [3] } }
  template:
    metadata:
      {{- include "cairn.podMetadata" (list .root "hook" dict) | nindent 6 }}
    spec:
      {{- .pod | nindent 6 }}
{{- end -}}

{{/* The service account of a job, with its role. The argument is a dict with root, name, rules and annotations. */}}
{{- define "cairn.hookAccount" -}}
{{- $name := printf "%s-%s" (include "cairn.name" .root) .name -}}
{{- $metadata := printf "%s\n%s" (include "cairn.metadata" (list .root (printf "-%s" .name))) .annotations -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | trim | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | trim | nindent 2 }}
rules:
  {{- range .rules }}
  - {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | trim | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .root.Release.Namespace | quote }} }
{{- end -}}
