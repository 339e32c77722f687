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

{{/* Selects the members and the pods of the hooks. */}}
{{- define "cairn.releaseSelector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cairn.memberSelector" -}}
{{ include "cairn.releaseSelector" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.releaseSelector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The metadata of an object. The argument is a list of the context and the suffix of the name. */}}
{{- define "cairn.metadata" -}}
{{- $ := first . -}}
name: {{ include "cairn.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "cairn.labels" $ | nindent 2 }}
{{- end -}}

{{- define "cairn.clientScheme" -}}{{ ternary "https" "http" .Values.tls.clients }}{{- end -}}
{{- define "cairn.peerScheme" -}}{{ ternary "https" "http" .Values.tls.peers }}{{- end -}}
{{- define "cairn.hasAuth" -}}{{ if or .Values.auth.rootPassword .Values.auth.existingSecret }}true{{ end }}{{- end -}}

{{/* Converts a quantity in Mi, Gi or Ti to a number of Mi. */}}
{{- define "cairn.mebibytes" -}}
{{- mul (regexFind "^[0-9]+" . | atoi) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (regexFind "[MGT]i$" .)) -}}
{{- end -}}

{{/* The certificates that are in use, as JSON: for each role its secret, common name, DNS names and usages. */}}
{{- define "cairn.certificates" -}}
{{- $name := include "cairn.name" . -}}
{{- $members := printf "*.%s" (include "cairn.domain" .) -}}
{{- $both := list "server auth" "client auth" -}}
{{- $all := dict -}}
{{- if .Values.tls.clients -}}
  {{- $service := printf "%s.%s" $name .Release.Namespace -}}
  {{- $full := printf "%s.svc.%s" $service .Values.clusterDomain -}}
  {{- $names := list $name $service (printf "%s.svc" $service) $full $members "localhost" -}}
  {{- $names = concat $names .Values.service.extraDnsNames -}}
  {{- $_ := set $all "server" (dict "commonName" (printf "%s-server" $name) "dnsNames" $names "usages" $both) -}}
  {{- $_ := set $all "client" (dict "commonName" "root" "dnsNames" list "usages" (list "client auth")) -}}
{{- end -}}
{{- if .Values.tls.peers -}}
  {{- $peer := dict "commonName" (printf "%s-peer" $name) "dnsNames" (list $members) "usages" $both -}}
  {{- if eq .Values.tls.source "existing" -}}
    {{- $given := required "tls.existing.peerCommonName is required" .Values.tls.existing.peerCommonName -}}
    {{- $_ := set $peer "commonName" $given -}}
  {{- end -}}
  {{- $_ := set $all "peer" $peer -}}
{{- end -}}
{{- range $role, $certificate := $all -}}
  {{- $secret := printf "%s-%s-tls" $name $role -}}
  {{- if eq $.Values.tls.source "existing" -}}
    {{- $key := printf "%sSecret" $role -}}
    {{- $secret = required (printf "tls.existing.%s is required" $key) (get $.Values.tls.existing $key) -}}
  {{- end -}}
  {{- $_ := set $certificate "secret" $secret -}}
{{- end -}}
{{- toJson $all -}}
{{- end -}}

{{/* The fields that all containers of cairn have. */}}
{{- define "cairn.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "cairn.containerSecurity" . }}
{{- end -}}

{{- define "cairn.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{/* The fields that all pods have. The variables of a service named etcd would look like settings of a member. */}}
{{- define "cairn.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The credentials of etcdctl, as items of `env`. */}}
{{- define "cairn.clientEnv" -}}
{{- if .Values.tls.clients }}
- { name: ETCDCTL_CACERT, value: /tls/client/ca.crt }
- { name: ETCDCTL_CERT, value: /tls/client/tls.crt }
- { name: ETCDCTL_KEY, value: /tls/client/tls.key }
{{- end }}
{{- if include "cairn.hasAuth" . }}
- name: ROOT_PASSWORD
  valueFrom:
    secretKeyRef:
      {{- if .Values.auth.existingSecret }}
      name: {{ .Values.auth.existingSecret | quote }}
      key: {{ .Values.auth.existingSecretKey | quote }}
      {{- else }}
      name: {{ include "cairn.name" . }}-root
      key: root-password
      {{- end }}
- { name: ETCDCTL_USER, value: "root:$(ROOT_PASSWORD)" }
{{- end }}
{{- end -}}

{{/* Rejects values that the schema cannot check. */}}
{{- define "cairn.validate" -}}
{{- $values := .Values -}}
{{- if not (or $values.persistence.enabled $values.archive.url) -}}
  {{- fail "persistence.enabled=false requires archive.url, or the data is lost when all pods stop" -}}
{{- end -}}
{{- range $key := list "endpoint" "credentialsSecret" "encryptionSecret" "wakeAfterCrash" -}}
  {{- if and (get $values.archive $key) (not $values.archive.url) -}}
    {{- fail (printf "archive.%s requires archive.url" $key) -}}
  {{- end -}}
{{- end -}}
{{- if and $values.auth.rootPassword $values.auth.existingSecret -}}
  {{- fail "set either auth.rootPassword or auth.existingSecret, not both" -}}
{{- end -}}
{{- $quota := include "cairn.mebibytes" $values.quota | int -}}
{{- $volume := include "cairn.mebibytes" $values.persistence.size | int -}}
{{- if and $values.persistence.enabled (lt $volume (mul 2 $quota)) -}}
  {{- fail "persistence.size must be at least twice the quota, to hold a snapshot beside the database" -}}
{{- end -}}
{{- if and $values.exportToEtcd.enabled (not (and $values.paused $values.persistence.enabled)) -}}
  {{- fail "exportToEtcd requires paused=true and persistence.enabled=true" -}}
{{- end -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" (include "cairn.name" .)) -}}
  {{- $url := include "cairn.peerUrl" (list $ (printf "%s-0" (include "cairn.name" $))) -}}
  {{- if not (contains $url .data.ETCD_INITIAL_CLUSTER) -}}
    {{- fail "tls.peers and clusterDomain cannot be changed, because they are part of the members' peer URLs" -}}
  {{- end -}}
  {{- if ne .data.ETCD_INITIAL_CLUSTER_TOKEN (include "cairn.token" $) -}}
    {{- fail "clusterToken cannot be changed, because members need it to join and to find their archive" -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "cairn.token" -}}
{{ .Values.clusterToken | default (printf "%s/%s" .Release.Namespace (include "cairn.name" .)) }}
{{- end -}}

{{/* The argument of these two is a list of the context and the name of a pod. */}}
{{- define "cairn.peerUrl" -}}
{{ include "cairn.peerScheme" (first .) }}://{{ last . }}.{{ include "cairn.domain" (first .) }}:2380
{{- end -}}
{{- define "cairn.clientUrl" -}}
{{ include "cairn.clientScheme" (first .) }}://{{ last . }}.{{ include "cairn.domain" (first .) }}:2379
{{- end -}}
