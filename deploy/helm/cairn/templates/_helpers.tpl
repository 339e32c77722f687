{{/*
Names, host names and claims follow the scheme of Bitnami's etcd chart, so that its volumes and peer URLs stay valid.
The name leaves room for the suffixes of jobs and for the revision label of the pods.
*/}}
{{- define "cairn.name" -}}
{{- $default := contains "cairn" .Release.Name | ternary .Release.Name (printf "%s-cairn" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default | trunc 49 | trimSuffix "-" -}}
{{- end -}}

{{/* The domain in which each member has its host name. */}}
{{- define "cairn.domain" -}}
{{ include "cairn.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "cairn.token" -}}
{{ .Values.clusterToken | default (printf "%s/%s" .Release.Namespace (include "cairn.name" .)) }}
{{- end -}}

{{- define "cairn.clientScheme" -}}{{ ternary "https" "http" .Values.tls.clients }}{{- end -}}
{{- define "cairn.peerScheme" -}}{{ ternary "https" "http" .Values.tls.peers }}{{- end -}}
{{- define "cairn.hasAuth" -}}{{ if or .Values.auth.rootPassword .Values.auth.existingSecret }}true{{ end }}{{- end -}}

{{/* The argument of these two is a list of the context and the name of a pod. */}}
{{- define "cairn.peerUrl" -}}
{{ include "cairn.peerScheme" (first .) }}://{{ last . }}.{{ include "cairn.domain" (first .) }}:2380
{{- end -}}
{{- define "cairn.clientUrl" -}}
{{ include "cairn.clientScheme" (first .) }}://{{ last . }}.{{ include "cairn.domain" (first .) }}:2379
{{- end -}}

{{/* Selects the members and the pods of the hooks. Only a parent chart can have several clusters in one release. */}}
{{- define "cairn.clusterSelector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- if contains "/charts/" .Template.BasePath }}
cairn/cluster: {{ include "cairn.name" . | quote }}
{{- end }}
{{- end -}}

{{- define "cairn.memberSelector" -}}
{{ include "cairn.clusterSelector" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.clusterSelector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end -}}

{{/* The metadata of an object. The argument is a list of the context and the suffix of the name. */}}
{{- define "cairn.metadata" -}}
{{- $ := first . -}}
name: {{ print (include "cairn.name" $) (last .) | quote }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "cairn.labels" $ | nindent 2 }}
{{- end -}}

{{/* Converts a Kubernetes quantity to a number. */}}
{{- define "cairn.quantity" -}}
{{- $decimal := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 -}}
{{- $units := merge $decimal (dict "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000) -}}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) -}}
{{- mulf (toString . | trimSuffix $unit | float64) (get $units $unit) | printf "%f" -}}
{{- end -}}

{{- define "cairn.quotaBytes" -}}{{ include "cairn.quantity" .Values.quota | float64 | int64 }}{{- end -}}

{{/* The resources of a member, as JSON. */}}
{{- define "cairn.resources" -}}
{{- $mebibytes := add (div (include "cairn.quotaBytes" . | int64) 0x100000) 512 -}}
{{- merge (deepCopy (.Values.resources | default dict)) (dict "limits" (dict "memory" (printf "%dMi" $mebibytes))) | toJson -}}
{{- end -}}

{{/* The StatefulSet that is installed, as JSON. It is empty if the chart is rendered without access to the cluster. */}}
{{- define "cairn.installed" -}}
{{- $found := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cairn.name" .) -}}
{{- eq (dig "metadata" "labels" "app.kubernetes.io/name" "" $found) "cairn" | ternary $found dict | toJson -}}
{{- end -}}

{{/* A global storage class applies only to a new StatefulSet, because Kubernetes does not allow changing the class. */}}
{{- define "cairn.storageClass" -}}
{{- $global := .Values.global | default dict -}}
{{- $class := coalesce $global.storageClass $global.defaultStorageClass -}}
{{- range dig "spec" "volumeClaimTemplates" list (include "cairn.installed" . | fromJson) -}}
  {{- $class = and $class .spec.storageClassName -}}
{{- end -}}
{{- .Values.persistence.storageClass | default $class | default "" -}}
{{- end -}}
