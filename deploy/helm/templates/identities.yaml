{{- $identities := deepCopy (.Values.identities | default dict) }}
{{- if or (compact (values $identities)) .Values.webhooks }}
{{- $name := include "triolet.name" . }}
{{- range $identities.policies }}
{{- if not (kindIs "string" .document) }}{{ $_ := set . "document" (toJson .document) }}{{ end }}
{{- end }}
{{- range $identities.users }}{{ $_ := set . "policies" (.policies | default list) }}{{ end }}
{{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" }}
{{- range $identities.issuers }}
{{- if .kubernetes }}{{ $_ := merge . (dict "ca_file" (print $account "/ca.crt") "token_file" (print $account "/token")) }}{{ end }}
{{- end }}
# Issuers and webhooks may have secrets.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-identities
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
data:
  identities.json: {{ dict "format" 2 "keys" list "buckets" list "quotas" list "identities" $identities "webhooks" .Values.webhooks | toJson | b64enc }}
---
{{- $import := printf "triolet settings import /secrets/identities.json --token-file /secrets/admin-token --admin %s-admin:7331" $name }}
# The exit code 3 means that the cluster does not answer yet.
{{ include "triolet.hook" (dict "root" . "name" "identities" "hook" "post-install,post-upgrade,post-rollback" "secret" (print $name "-identities")
    "command" (list "sh" "-c" (printf "for _ in $(seq 300); do %s && exit; [ $? = 3 ] || exit 1; sleep 2; done; exit 1" $import))) }}
{{- end }}
