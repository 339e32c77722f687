{{- with .Values.auth.rootPassword }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "cairn.metadata" (list $ "-root") | nindent 2 }}
data:
  root-password: {{ b64enc . | quote }}
{{- end }}
