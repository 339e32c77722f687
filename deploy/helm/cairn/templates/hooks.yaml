{{- /* The two jobs and the test run `cairn chart`, whose source in src/cli/chart explains their steps. */}}
{{- $name := include "cairn.name" . }}
{{- $size := printf "--size=%d" (int .Values.size) }}
{{- $certificates := include "cairn.certificates" . | fromJson }}
{{- $release := dict "name" $name "namespace" .Release.Namespace "domain" (include "cairn.domain" .) "certificates" list }}
{{- $_ := set $release "paused" .Values.paused }}
{{- $_ := set $release "hasVolumes" .Values.persistence.enabled }}
{{- $_ := set $release "claims" (include "cairn.claims" . | fromYamlArray | default list) }}
{{- $_ := set $release "dataDirectory" (include "cairn.dataDirectory" .) }}
{{- $secrets := list }}
{{- if and $certificates (eq .Values.tls.source "helm") }}
  {{- $secrets = list (printf "%s-ca" $name) }}
  {{- range $certificates }}
    {{- $secrets = append $secrets .secret }}
    {{- $_ := set $release "certificates" (append $release.certificates .) }}
  {{- end }}
{{- end }}
{{- if .Values.tls.peers }}
  {{- $issuer := dig "issuerRef" "name" (printf "%s-ca" $name) .Values.tls.certManager }}
  {{- $_ := set $release "peer" (pick $certificates.peer "secret" "commonName" | merge (dict "source" .Values.tls.source "issuer" $issuer)) }}
{{- else }}
  {{- $_ := set $release "joinSecret" (printf "%s-join" $name) }}
  {{- $secrets = append $secrets $release.joinSecret }}
{{- end }}
{{- if include "cairn.hasAuth" . }}
  {{- $_ := set $release "administrator" (dig "client" "commonName" "root" $certificates) }}
  {{- $_ := set $release "digestSecret" (printf "%s-root-digest" $name) }}
  {{- $secrets = append $secrets $release.digestSecret }}
{{- end }}

{{- /* A cluster has at most 9 members. */}}
{{- $pods := list }}
{{- range until 9 }}
  {{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- end }}
{{- $onPods := dict "apiGroups" (list "") "resources" (list "pods") "resourceNames" $pods }}
{{- $onSet := dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) }}
{{- $change := dict "verbs" (list "get" "patch") }}
{{- $prepare := list (merge (dict "verbs" (list "get")) $onPods) (merge dict $change $onSet) }}
{{- $evict := dict "resources" (list "pods/eviction") "verbs" (list "create") }}
{{- $finish := list (merge (dict "verbs" (list "get" "delete")) $onPods) (merge $evict $onPods) }}
{{- $finish = append $finish (merge (dict "verbs" (list "get")) $onSet) }}
{{- if not .Values.persistence.enabled }}
  {{- $onMaps := dict "apiGroups" (list "") "resources" (list "configmaps") }}
  {{- $members := merge (dict "verbs" (list "get") "resourceNames" (list (printf "%s-members" $name))) $onMaps }}
  {{- /* Some clusters require the right to delete an object from those who change its owner. */}}
  {{- $guard := merge (dict "verbs" (list "patch" "create" "delete") "resourceNames" (list (printf "%s-forbid-bootstrap" $name))) $onMaps }}
  {{- $prepare = concat $prepare (list $members $guard) }}
  {{- $finish = concat $finish (list $members $guard) }}
{{- end }}
{{- $onSecrets := dict "apiGroups" (list "") "resources" (list "secrets") }}
{{- if .Values.tls.peers }}
  {{- /* The hook compares the peer certificate with the one that the running members have. */}}
  {{- $peers := list $certificates.peer.secret (printf "%s-peer-tls" $name) }}
  {{- range dig "spec" "template" "spec" "volumes" list (include "cairn.installed" . | fromJson) }}
    {{- if eq .name "peer-tls" }}{{ $peers = append $peers .secret.secretName }}{{ end }}
  {{- end }}
  {{- $prepare = append $prepare (merge (dict "verbs" (list "get") "resourceNames" (uniq $peers)) $onSecrets) }}
{{- end }}
{{- if $secrets }}
  {{- $own := merge (dict "resourceNames" $secrets) $change $onSecrets }}
  {{- $prepare = append $prepare (merge (dict "verbs" (list "get" "patch" "create")) $own) }}
  {{- $finish = append $finish $own }}
{{- end }}

{{- $hook := dict "root" . "name" "prepare" "events" "pre-install,pre-upgrade,pre-rollback" "phase" "PreSync" }}
{{- $annotations := include "cairn.hookAnnotations" (merge (dict "weight" -1) $hook) }}
{{- $words := list "chart" "prepare" $size (toJson $release) }}
{{- $pod := include "cairn.commandPod" (dict "root" . "words" $words "account" (printf "%s-prepare" $name) "isEarly" true) }}
---
{{ include "cairn.hookAccount" (merge (dict "rules" $prepare "annotations" $annotations) $hook) }}
---
{{ include "cairn.hookJob" (merge (dict "weight" 0 "pod" $pod) $hook) }}

{{- /* Argo CD runs PostSync only once all pods are ready, which may depend on this job. */}}
{{- $hook := dict "root" . "name" "finish" "events" "post-install,post-upgrade,post-rollback" "phase" "Sync" }}
{{- $words := list "chart" "finish" $size (toJson $release) }}
{{- $pod := include "cairn.commandPod" (dict "root" . "words" $words "account" (printf "%s-finish" $name)) }}
{{- $job := include "cairn.hookJob" (merge (dict "weight" 0 "pod" $pod) $hook) }}
{{- /* Argo CD does not compare hooks. This account is not a hook, so it shows a change that only the jobs would have. */}}
{{- $checksum := print $job (include (print .Template.BasePath "/export.yaml") .) | sha256sum }}
{{- $annotations := dict "annotations" (dict "cairn/hooks-checksum" $checksum) | toYaml }}
---
{{ include "cairn.hookAccount" (merge (dict "rules" $finish "annotations" $annotations) $hook) }}
---
{{ $job }}

{{- $read := dict "verbs" (list "get") }}
{{- $rules := list (merge dict $read $onPods) (merge dict $read $onSet) }}
{{- $metadata := include "cairn.metadata" (list . "-doctor") | fromYaml }}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- $words := list "chart" "test" $size (toJson $release) }}
---
{{ include "cairn.hookAccount" (dict "root" . "name" "doctor" "rules" $rules "annotations" "") }}
---
apiVersion: v1
kind: Pod
metadata:
  {{- merge $metadata (include "cairn.podMetadata" (list . "hook" $annotations) | fromYaml) | toYaml | nindent 2 }}
spec:
  {{- include "cairn.commandPod" (dict "root" . "words" $words "account" $metadata.name) | nindent 2 }}
