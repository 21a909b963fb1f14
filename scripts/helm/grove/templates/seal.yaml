{{/*
The secret has the whole seal block, and the pods mount it if it exists. So their template is the same with and
without a lookup. A secret that the operator has created does not belong to the release.
*/}}
{{- $present := lookup "v1" "Secret" .Release.Namespace (include "grove.sealSecret" .) }}
{{- $stored := dig "data" "seal.hcl" "" $present | b64dec }}
{{- $block := `(?m)^\s*"?seal"?[\s{]` }}
{{- $hasTwoSeals := and (regexMatch $block $stored) (regexMatch $block .Values.extraConfig) }}
{{- if and $hasTwoSeals (not (contains "disabled" (print $stored .Values.extraConfig))) }}
  {{- fail (printf "only one seal can be active, but extraConfig and the secret %s each have one. If the volumes have data, add disabled = true to the block in the secret. For a new cluster, copy the secret for the old backups, and delete it" (include "grove.sealSecret" .)) }}
{{- end }}
{{- $isOurs := eq (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $present) .Release.Service }}
{{- if or $isOurs (eq (include "grove.sealSource" .) "generated") }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "grove.sealSecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "grove.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
data:
{{- if $present }}
  {{- toYaml $present.data | nindent 2 }}
{{- else }}
  {{- $key := randBytes 32 }}
  seal.hcl: {{ printf "seal \"static\" {\n  current_key_id = %q\n  current_key    = %q\n}\n" (sha256sum $key | trunc 8) $key | b64enc }}
{{- end }}
{{- end }}
