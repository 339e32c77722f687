{{/*
The pod of a hook, which runs commands of `cairn ctl` one after the other, because the image has no shell.
The argument is a list of the context and a list of commands, each a list of words.
*/}}
{{- define "cairn.commandPod" -}}
{{- $ := first . -}}
{{- $commands := last . -}}
{{ include "cairn.pod" $ }}
restartPolicy: Never
{{- with initial $commands }}
initContainers:
  {{- range . }}
  - {{ include "cairn.commandContainer" (list $ .) | indent 4 | trim }}
  {{- end }}
{{- end }}
containers:
  - {{ include "cairn.commandContainer" (list $ (last $commands)) | indent 4 | trim }}
{{- with (include "cairn.certificates" $ | fromJson).client }}
volumes:
  - name: client-tls
    secret: { secretName: {{ .secret | quote }}, defaultMode: 288 }
{{- end }}
{{- end -}}

{{- define "cairn.commandContainer" -}}
{{- $ := first . -}}
{{- $words := last . -}}
{{- /* Members that a resize removes must not be used as endpoints, so this is not the client service. */ -}}
{{- $endpoints := list -}}
{{- range until (int $.Values.size) -}}
  {{- $pod := printf "%s-%d" (include "cairn.name" $) . -}}
  {{- $endpoints = append $endpoints (include "cairn.clientUrl" (list $ $pod)) -}}
{{- end -}}
name: {{ first $words }}
{{ include "cairn.container" $ }}
command: {{ concat (list "cairn" "ctl") $words | toJson }}
env:
  - { name: ETCDCTL_ENDPOINTS, value: {{ join "," $endpoints | quote }} }
  - { name: ETCDCTL_DIAL_TIMEOUT, value: 30s }
  - { name: ETCDCTL_COMMAND_TIMEOUT, value: 30s }
  {{- include "cairn.clientEnv" $ | trim | nindent 2 }}
resources:
  requests: { cpu: 10m, memory: 64Mi }
  limits: { memory: 256Mi }
{{- if $.Values.tls.clients }}
volumeMounts:
  - { name: client-tls, mountPath: /tls/client, readOnly: true }
{{- end }}
{{- end -}}

{{/* A job that Helm runs as a hook. The argument is a dict with root, name, events, weight and pod. */}}
{{- define "cairn.hookJob" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "cairn.metadata" (list .root (printf "-%s" .name)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 6
  template:
    metadata:
      labels:
        {{- include "cairn.releaseSelector" .root | nindent 8 }}
        app.kubernetes.io/component: hook
    spec:
      {{- .pod | nindent 6 }}
{{- end -}}
