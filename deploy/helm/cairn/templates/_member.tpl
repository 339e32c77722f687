{{/* The flags of a member, without extraArgs, as a YAML list. */}}
{{- define "cairn.flags" -}}
{{- $certificates := include "cairn.certificates" . | fromJson -}}
- --self-managed
- --name=$(POD_NAME)
- --data-dir=/var/lib/etcd/data
- --listen-client-urls={{ include "cairn.clientScheme" . }}://0.0.0.0:2379
- --advertise-client-urls={{ include "cairn.clientUrl" (list . "$(POD_NAME)") }}
- --listen-peer-urls={{ include "cairn.peerScheme" . }}://0.0.0.0:2380
- --initial-advertise-peer-urls={{ include "cairn.peerUrl" (list . "$(POD_NAME)") }}
- --listen-metrics-urls=http://0.0.0.0:2381
- --quota-backend-bytes={{ include "cairn.quotaBytes" . }}
- --auto-compaction-retention={{ .Values.compactionRetention }}
- --auto-disarm
- --compact-when-full
{{- if .Values.tls.clients }}
- --cert-file=/tls/server/tls.crt
- --key-file=/tls/server/tls.key
{{- if .Values.tls.requireClientCertificate }}
- --client-cert-auth
- --trusted-ca-file=/tls/server/ca.crt
{{- end }}
{{- if and (include "cairn.trustsSharedIssuer" .) (not (include "cairn.keepsCommonNames" .)) }}
- --client-cert-allowed-cn={{ $certificates.client.commonName }},{{ $certificates.server.commonName }}
{{- end }}
{{- end }}
{{- if .Values.tls.peers }}
- --peer-cert-file=/tls/peer/tls.crt
- --peer-key-file=/tls/peer/tls.key
- --peer-client-cert-auth
- --peer-trusted-ca-file=/tls/peer/ca.crt
{{- /* A name in the certificate identifies members, because DNS lags behind the address of a new pod. */}}
- --peer-skip-client-san-verification
{{- if and (include "cairn.hasIssuer" .) (include "cairn.keepsCommonNames" .) }}
- --peer-cert-allowed-hostname={{ include "cairn.name" . }}-0.{{ include "cairn.domain" . }}
{{- else }}
- {{ printf "--peer-cert-allowed-cn=%s" $certificates.peer.commonName | quote }}
{{- end }}
{{- else }}
- --join-secret-file=/join/secret
{{- end }}
{{- with .Values.archive.url }}
- {{ printf "--archive=%s" . | quote }}
{{- end }}
{{- with .Values.archive.endpoint }}
- {{ printf "--archive-endpoint=%s" . | quote }}
{{- end }}
{{- if .Values.archive.encryptionSecret }}
- --archive-key-file=/archive-keys/keys
{{- end }}
{{- if .Values.archive.wakeAfterCrash }}
- --wake-after-crash
{{- end }}
{{- end -}}

{{/* The secrets that a member mounts, as a YAML list. */}}
{{- define "cairn.secretMounts" -}}
{{- range $role, $certificate := include "cairn.certificates" . | fromJson }}
- { name: {{ $role }}-tls, mountPath: /tls/{{ $role }}, secret: {{ $certificate.secret | quote }} }
{{- end }}
{{- if not .Values.tls.peers }}
- { name: join-secret, mountPath: /join, secret: {{ include "cairn.name" . }}-join }
{{- end }}
{{- with .Values.archive.encryptionSecret }}
- { name: archive-keys, mountPath: /archive-keys, secret: {{ quote . }} }
{{- end }}
{{- end -}}

{{/* The claim templates of the StatefulSet, as a YAML list. It is empty without volumes. */}}
{{- define "cairn.claims" -}}
{{- if .Values.persistence.enabled -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    name: data
  spec:
    accessModes: [ReadWriteOnce]
    {{- with include "cairn.storageClass" . }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests: { storage: {{ .Values.persistence.size }} }
{{- end -}}
{{- end -}}

{{/* The variables of a member, without extraEnv, as a YAML list. The ETCDCTL variables are for `kubectl exec`. */}}
{{- define "cairn.memberEnv" -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- { name: ETCD_SHUTDOWN_GRACE_PERIOD, value: {{ include "cairn.graceSeconds" . }}s }
- { name: ETCDCTL_ENDPOINTS, value: {{ include "cairn.clientUrl" (list . "$(POD_NAME)") | quote }} }
{{- include "cairn.clientEnv" (list . false) }}
{{- /* Commands such as `restore --from` need temporary files, and only the data volume is writable. */}}
{{- if not (contains `"name":"TMPDIR"` (toJson .Values.extraEnv)) }}
- { name: TMPDIR, value: /var/lib/etcd }
{{- end }}
{{- end -}}

{{/* The time in which the last member must archive the remaining writes. */}}
{{- define "cairn.graceSeconds" -}}60{{- end -}}

{{/*
With Ignore, a drained or failed node still counts as an empty node, so its member waits instead of joining another one.
Earlier charts used Honor. Their releases keep it until each member has a node of its own, because a cluster with too
few untainted nodes could not schedule the replaced pods.
*/}}
{{- define "cairn.nodeTaintsPolicy" -}}
{{- $policy := "Ignore" -}}
{{- range dig "spec" "template" "spec" "topologySpreadConstraints" list (include "cairn.installed" . | fromJson) -}}
  {{- if and (eq .topologyKey "kubernetes.io/hostname") (eq (get . "nodeTaintsPolicy") "Honor") -}}
    {{- $nodes := list -}}
    {{- range until (int $.Values.size) -}}
      {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "cairn.name" $) .) -}}
      {{- $nodes = append $nodes (dig "spec" "nodeName" "" $pod) -}}
    {{- end -}}
    {{- if lt (compact $nodes | uniq | len) (len $nodes) }}{{ $policy = "Honor" }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- $policy -}}
{{- end -}}
