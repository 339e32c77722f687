{{- $name := include "cairn.name" . }}
{{- $certificates := include "cairn.certificates" . | fromJson }}

{{- if and $certificates (eq .Values.tls.source "helm") }}
{{- /*
The hooks own these secrets, but chart 0.3.0 had them in its manifest. Helm deletes an object that leaves the manifest,
so such a secret is rendered one last time, with the annotation that makes Helm keep it.
*/}}
{{- $suffixes := list "-ca" }}
{{- range $role, $_ := $certificates }}
  {{- $suffixes = append $suffixes (printf "-%s-tls" $role) }}
{{- end }}
{{- range $suffixes }}
{{- $stored := lookup "v1" "Secret" $.Release.Namespace (print $name .) }}
{{- $annotations := dig "metadata" "annotations" dict $stored }}
{{- if and (eq (get $annotations "meta.helm.sh/release-name") $.Release.Name) (ne (get $annotations "helm.sh/resource-policy") "keep") }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "cairn.metadata" (list $ .) | fromYaml | merge (dict "labels" (dict "cairn/cluster" $name)) | toYaml | nindent 2 }}
  annotations: {{ set (pick $annotations "cairn/dns-names") "helm.sh/resource-policy" "keep" | toJson }}
type: kubernetes.io/tls
data: {{ toJson $stored.data }}
{{- end }}
{{- end }}
{{- end }}

{{- if and $certificates (eq .Values.tls.source "certManager") }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer }}
{{- $issuer = dict "name" (printf "%s-ca" $name) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "cairn.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "cairn.metadata" (list . "-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $name }}-ca
  secretName: {{ $name }}-ca
  duration: 87600h
  # A new key would invalidate all certificates at once.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed, kind: Issuer }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "cairn.metadata" (list . "-ca") | nindent 2 }}
spec:
  ca: { secretName: {{ $name }}-ca }
{{- end }}
{{- range $role, $certificate := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "cairn.metadata" (list $ (printf "-%s" $role)) | nindent 2 }}
spec:
  secretName: {{ .secret }}
  commonName: {{ .commonName }}
  {{- with .dnsNames }}
  dnsNames: {{ toJson . }}
  {{- end }}
  {{- with .ipAddresses }}
  ipAddresses: {{ toJson . }}
  {{- end }}
  usages: {{ prepend .usages "digital signature" | toJson }}
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
