{{/* Rejects flags and variables with which a member would lose its data, admit strangers, or not work with the chart. */}}
{{- define "cairn.validateSettings" -}}
{{- $own := include "cairn.flags" . | fromYamlArray -}}
{{- $extra := .Values.extraArgs | default list -}}
{{- $names := list -}}
{{- range concat $own $extra -}}
  {{- $names = append $names (include "cairn.flagName" .) -}}
{{- end -}}
{{- range $flag := $extra -}}
  {{- with and (not (has $flag $own)) (include "cairn.flagProblem" (list $ $own $flag)) -}}
    {{- fail (printf "extraArgs cannot have %s, because %s" $flag .) -}}
  {{- end -}}
{{- end -}}
{{- $variables := dict "extraEnv" .Values.extraEnv "archive.credentialsSecret" list -}}
{{- with .Values.archive.credentialsSecret -}}
  {{- range $name, $value := (lookup "v1" "Secret" $.Release.Namespace .).data -}}
    {{- $all := append (get $variables "archive.credentialsSecret") (dict "name" $name "value" (b64dec $value)) -}}
    {{- $_ := set $variables "archive.credentialsSecret" $all -}}
  {{- end -}}
{{- end -}}
{{- range $source, $all := $variables -}}
  {{- range $variable := $all -}}
    {{- if hasPrefix "ETCD_" .name -}}
      {{- $flag := printf "--%s=%s" (trimPrefix "ETCD_" .name | lower | replace "_" "-") (.value | default "") -}}
      {{- if has (include "cairn.flagName" $flag) $names -}}
        {{- fail (printf "%s cannot have %s, because it conflicts with a flag of the chart or of extraArgs" $source .name) -}}
      {{- end -}}
      {{- with include "cairn.flagProblem" (list $ $own $flag) -}}
        {{- fail (printf "%s cannot have %s, because %s" $source $variable.name .) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The current name of the flag in an argument. */}}
{{- define "cairn.flagName" -}}
{{- splitList "=" . | first | trimPrefix "--" | trimPrefix "experimental-" -}}
{{- end -}}

{{/* The data directory that a list of arguments selects. */}}
{{- define "cairn.dataDirectoryOf" -}}
{{- $directory := "" -}}
{{- range . -}}
  {{- if eq (include "cairn.flagName" .) "data-dir" -}}
    {{- $directory = trimPrefix "--data-dir=" . | clean -}}
  {{- end -}}
{{- end -}}
{{- $directory -}}
{{- end -}}

{{- define "cairn.dataDirectory" -}}
{{- include "cairn.dataDirectoryOf" (concat (include "cairn.flags" . | fromYamlArray) (.Values.extraArgs | default list)) -}}
{{- end -}}

{{/* Why a member must not get a flag, or nothing. The argument is a list of the context, the chart's flags, and the flag. */}}
{{- define "cairn.flagProblem" -}}
{{- $values := (first .).Values -}}
{{- $flag := last . -}}
{{- $name := include "cairn.flagName" $flag -}}
{{- $value := regexReplaceAll "^[^=]*=?" $flag "" -}}
{{- $isOff := regexMatch "^(0|f|false)$" (lower $value) -}}
{{- /* This is the chart's own argument for the same flag. */ -}}
{{- $own := "" -}}
{{- range index . 1 -}}
  {{- if eq (include "cairn.flagName" .) $name }}{{ $own = . }}{{ end -}}
{{- end -}}
{{- $ownValue := regexReplaceAll "^[^=]*=?" $own "" -}}
{{- if not (regexMatch "^[-.a-z0-9]+$" $name) -}}
  it does not have the form --NAME or --NAME=VALUE
{{- else if has $name (list "help" "h" "version") -}}
  the members would exit at once
{{- else if or (eq $name "wal-dir") (and (has $name (list "in-memory" "force-new-cluster" "archive-sync")) (not $isOff)) -}}
  the chart relies on a replicated log in the data directory, and the members could lose data without it
{{- else if and (eq $name "data-dir") (not (hasPrefix "/var/lib/etcd/" (printf "%s/" (clean $value)))) -}}
  the data must be on the members' own volumes, which are mounted at /var/lib/etcd
{{- else if eq $name "config-file" -}}
  the members would ignore all of the chart's settings
{{- else if has $name (list "name" "initial-advertise-peer-urls" "initial-cluster" "initial-cluster-token") -}}
  the members identify and find each other by the chart's value
{{- else if eq $name "shutdown-grace-period" -}}
  it must match the grace period of the pods
{{- else if or (eq $name "join-secret") (and $own (eq $name "join-secret-file")) -}}
  the hooks manage the join secret
{{- else if and (eq $name "archive") (not $values.persistence.enabled) -}}
  members without volumes depend on the archive in archive.url
{{- else if and (eq $name "forbid-bootstrap") (not $values.persistence.enabled) -}}
  the hooks set it for members without volumes
{{- else if and $own (hasPrefix "listen-" $name) -}}
  {{- $pattern := replace "0.0.0.0" `(0\.0\.0\.0|\[::\]|\$\(\w+\))` $ownValue | printf "(^|,)%s(,|$)" -}}
  {{- if not (regexMatch $pattern $value) -}}
    the probes, the hooks and the other members need {{ $ownValue }} to be among the URLs
  {{- end -}}
{{- else if and $own (eq $name "peer-cert-allowed-cn") (not (contains "--peer-cert-file=" (join " " $values.extraArgs))) -}}
  {{- if not (has $ownValue (splitList "," $value)) -}}
    the members must accept the common name {{ $ownValue }}, and must not accept every name
  {{- end -}}
{{- else if and $own (regexMatch "^(self-managed|advertise-client-urls|peer-.*|client-cert-auth|(cert|key|trusted-ca)-file)$" $name) -}}
  {{- if or $isOff (and $ownValue (not $value)) -}}
    it turns off a setting that the chart depends on; use the values in `tls` to configure TLS
  {{- end -}}
{{- end -}}
{{- end -}}
