{{- include "cairn.validate" . }}
{{- $name := include "cairn.name" . }}
{{- $certificates := include "cairn.certificates" . | fromJson }}
{{- $quota := include "cairn.mebibytes" .Values.quota | int }}
{{- $founders := list }}
{{- range until (int .Values.size) }}
  {{- $pod := printf "%s-%d" $name . }}
  {{- $founders = append $founders (printf "%s=%s" $pod (include "cairn.peerUrl" (list $ $pod))) }}
{{- end }}
# Only a member with an empty disk reads the founders. They are not in the pod template, so that 3 and 5 share it.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "cairn.metadata" (list . "-members") | nindent 2 }}
data:
  ETCD_INITIAL_CLUSTER: {{ join "," $founders | quote }}
  ETCD_INITIAL_CLUSTER_TOKEN: {{ include "cairn.token" . | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ ternary 0 (int .Values.size) .Values.paused }}
  # A cluster is founded only when all founders run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "cairn.memberSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "cairn.memberSelector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- /* A member that was the only founder must restart when the cluster grows, so that it learns the others. */}}
      {{- $single := eq (int .Values.size) 1 | ternary (dict "cairn/single-founder" "true") dict }}
      {{- with merge $single .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- $account := .Values.serviceAccount }}
      serviceAccountName: {{ $account.name | default (ternary $name "default" $account.create) }}
      # The last member archives the remaining writes before it exits.
      terminationGracePeriodSeconds: 60
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        {{- $actions := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
        {{- range $key, $action := $actions }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $action }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "cairn.memberSelector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          command:
            - etcd
            - --self-managed
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls={{ include "cairn.clientScheme" . }}://0.0.0.0:2379
            - --advertise-client-urls={{ include "cairn.clientUrl" (list . "$(POD_NAME)") }}
            - --listen-peer-urls={{ include "cairn.peerScheme" . }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ include "cairn.peerUrl" (list . "$(POD_NAME)") }}
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --quota-backend-bytes={{ mul $quota 1048576 }}
            - --auto-compaction-retention={{ .Values.compactionRetention }}
            - --auto-disarm
            {{- if .Values.tls.clients }}
            - --cert-file=/tls/server/tls.crt
            - --key-file=/tls/server/tls.key
            {{- if .Values.tls.requireClientCertificate }}
            - --client-cert-auth
            - --trusted-ca-file=/tls/server/ca.crt
            {{- end }}
            {{- end }}
            {{- with $certificates.peer }}
            - --peer-cert-file=/tls/peer/tls.crt
            - --peer-key-file=/tls/peer/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/tls/peer/ca.crt
            # The common name identifies members, because DNS lags behind the address of a new pod.
            - {{ printf "--peer-cert-allowed-cn=%s" .commonName | quote }}
            - --peer-skip-client-san-verification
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
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: { name: {{ $name }}-members }
            {{- with .Values.archive.credentialsSecret }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # Must match terminationGracePeriodSeconds.
            - { name: ETCD_SHUTDOWN_GRACE_PERIOD, value: 60s }
            # The ETCDCTL variables are for `kubectl exec`.
            - { name: ETCDCTL_ENDPOINTS, value: {{ include "cairn.clientUrl" (list . "$(POD_NAME)") | quote }} }
            {{- include "cairn.clientEnv" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: http-metrics, containerPort: 2381 }
          resources:
            {{- $limits := dict "limits" (dict "memory" (printf "%dMi" (add $quota 512))) }}
            {{- merge (deepCopy (.Values.resources | default dict)) $limits | toYaml | nindent 12 }}
          startupProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          # Only a voting member is ready, so a rolling update waits until each replaced member votes again.
          readinessProbe:
            httpGet: { path: /readyz, port: http-metrics }
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            {{- range $role, $_ := $certificates }}
            - { name: {{ $role }}-tls, mountPath: /tls/{{ $role }}, readOnly: true }
            {{- end }}
            {{- if .Values.archive.encryptionSecret }}
            - { name: archive-keys, mountPath: /archive-keys, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or $certificates .Values.archive.encryptionSecret .Values.extraVolumes (not .Values.persistence.enabled) }}
      volumes:
        {{- if not .Values.persistence.enabled }}
        - { name: data, emptyDir: {} }
        {{- end }}
        {{- range $role, $certificate := $certificates }}
        - name: {{ $role }}-tls
          secret: { secretName: {{ $certificate.secret | quote }}, defaultMode: 288 }
        {{- end }}
        {{- with .Values.archive.encryptionSecret }}
        - name: archive-keys
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "cairn.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "cairn.memberSelector" . | nindent 6 }}
