{{- include "cairn.validate" . }}
{{- $name := include "cairn.name" . }}
{{- $secrets := include "cairn.secretMounts" . | fromYamlArray }}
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
  # The finish hook replaces the pods. A rolling update would stop a member even while another one is down.
  updateStrategy: { type: OnDelete }
  # A selector is immutable. This one may match the pods of another StatefulSet, which the controller leaves alone.
  selector:
    matchLabels:
      {{- omit (include "cairn.memberSelector" . | fromYaml) "cairn/cluster" | toYaml | nindent 6 }}
  template:
    metadata:
      {{- /* A member that was the only founder must restart when the cluster grows, so that it learns the others. */}}
      {{- $single := eq (int .Values.size) 1 | ternary (dict "cairn/single-founder" "true") dict }}
      {{- include "cairn.podMetadata" (list . "member" (merge $single (.Values.memberAnnotations | default dict))) | nindent 6 }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- $account := .Values.serviceAccount }}
      serviceAccountName: {{ $account.name | default (ternary $name "default" $account.create) | quote }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ include "cairn.graceSeconds" . }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- $members := dict "matchLabels" (include "cairn.memberSelector" . | fromYaml) }}
        {{- range .Values.topologySpreadConstraints }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default $members) | toJson }}
        {{- else }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: {{ include "cairn.nodeTaintsPolicy" $ }}
          labelSelector: {{ toJson $members }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: {{ toJson $members }}
        {{- end }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          command:
            - etcd
            {{- include "cairn.flags" . | nindent 12 }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: { name: {{ $name }}-members }
            {{- if not .Values.persistence.enabled }}
            # The hooks create this ConfigMap once the cluster exists.
            - configMapRef: { name: {{ $name }}-forbid-bootstrap, optional: true }
            {{- end }}
            {{- with .Values.archive.credentialsSecret }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
          env:
            {{- include "cairn.memberEnv" . | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: http-metrics, containerPort: 2381 }
          resources: {{ include "cairn.resources" . }}
          startupProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http-metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          # Only a voting member is ready, so a rollout waits until each replaced member votes again.
          readinessProbe:
            httpGet: { path: /readyz, port: http-metrics }
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd }
            {{- range $secrets }}
            - { name: {{ .name }}, mountPath: {{ .mountPath }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if not .Values.persistence.enabled }}
        - { name: data, emptyDir: {} }
        {{- end }}
        {{- range $secrets }}
        - name: {{ .name }}
          secret: { secretName: {{ quote .secret }}, defaultMode: 288 }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- with include "cairn.claims" . }}
  volumeClaimTemplates:
    {{- . | nindent 4 }}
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
