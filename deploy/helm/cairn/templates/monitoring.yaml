{{- if .Values.monitoring.enabled }}
{{- $job := printf "cairn/%s/%s" .Release.Namespace (include "cairn.name" .) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # This selects the headless service, which also lists the members that are not ready.
  selector:
    matchLabels:
      {{- include "cairn.memberSelector" . | nindent 6 }}
  endpoints:
    - port: http-metrics
      interval: {{ .Values.monitoring.interval }}
      # The alerts treat each job as one cluster.
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ quote $job }} }
{{- if and .Values.monitoring.alerts (not .Values.paused) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $rules := .Files.Get "files/alerts.yml" | replace `job=~".*(etcd|cairn).*"` (printf "job=%q" $job) }}
  {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
{{- end }}
