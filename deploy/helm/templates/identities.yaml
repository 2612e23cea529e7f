{{- $identities := deepCopy (.Values.identities | default dict) }}
{{- $name := include "triolet.name" . }}
{{- range $identities.policies }}
{{- if not (kindIs "string" .document) }}{{ $_ := set . "document" (toJson .document) }}{{ end }}
{{- end }}
{{- range $identities.users }}{{ $_ := set . "policies" (.policies | default list) }}{{ end }}
{{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" }}
{{- range $identities.issuers }}
{{- if .kubernetes }}{{ $_ := merge . (dict "ca_file" (print $account "/ca.crt") "token_file" (print $account "/token")) }}{{ end }}
{{- /* The field is the chart's own, and an import refuses fields that it does not know. */}}
{{- $_ := unset . "kubernetes" }}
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
{{- $import := printf "triolet settings import /secrets/identities.json --managed-as helm --token-file /secrets/admin-token --admin %s-admin:7331" $name }}
{{- $hooks := or (compact (values $identities)) .Values.webhooks | empty | ternary "post-upgrade,post-rollback" "post-install,post-upgrade,post-rollback" }}
# It also runs without entries, to withdraw the last ones. The exit code 3 means that the cluster does not answer yet,
# and 4 that a pod of an older release has answered.
{{ include "triolet.hook" (dict "root" . "name" "identities" "hook" $hooks "secret" (print $name "-identities")
    "command" (list "sh" "-c" (printf "for _ in $(seq 300); do %s && exit; case $? in 3 | 4) ;; *) exit 1 ;; esac; sleep 2; done; exit 1" $import))) }}
