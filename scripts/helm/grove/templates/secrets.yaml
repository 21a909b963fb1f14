{{/*
An upgrade keeps the secrets that the installation has created. Helm never deletes them: the volumes
outlive a release, and a later upgrade may name one of them as existingSecret.
*/}}
{{- if not .Values.clusterKey.existingSecret }}
{{- $present := lookup "v1" "Secret" .Release.Namespace (include "grove.keySecret" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "grove.keySecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  key: {{ dig "data" "key" (randAlphaNum 48 | b64enc) $present | quote }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $present := lookup "v1" "Secret" .Release.Namespace (include "grove.tlsSecret" .) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "grove.tlsSecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
{{- if $present }}
  {{- toYaml $present.data | nindent 2 }}
{{- else }}
  {{- $name := include "grove.name" . }}
  {{- $service := printf "%s.%s" $name .Release.Namespace }}
  {{- $names := list "localhost" $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) (printf "*.%s" (include "grove.domain" .)) }}
  {{- $authority := genCAWithKey "Grove API authority" 3650 (genPrivateKey "ecdsa") }}
  {{- $certificate := genSignedCertWithKey $name (list "127.0.0.1") (concat $names .Values.tls.extraNames) 3650 $authority (genPrivateKey "ecdsa") }}
  ca.crt: {{ $authority.Cert | b64enc }}
  tls.crt: {{ $certificate.Cert | b64enc }}
  tls.key: {{ $certificate.Key | b64enc }}
{{- end }}
{{- end }}
