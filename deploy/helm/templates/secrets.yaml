{{- $name := include "triolet.name" . }}
{{- if not .Values.auth.existingSecret }}
{{- $present := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
  annotations:
    # The volume claims outlive the release, and so does the key to their data.
    helm.sh/resource-policy: keep
# Not stringData: a key that is removed from that stays in the Secret.
data:
  {{- with .Values.auth }}
  root-access-key: {{ .rootAccessKey | b64enc }}
  {{- range $key, $given := dict "root-secret-key" .rootSecretKey "peer-secret" .peerSecret "admin-token" .adminToken }}
  {{ $key }}: {{ $given | b64enc | default (get $present $key) | default (randAlphaNum 40 | b64enc) }}
  {{- end }}
  {{- with .previousRootSecretKey }}
  root-secret-key.previous: {{ b64enc . }}
  {{- end }}
  {{- with .previousPeerSecret }}
  peer-secret.previous: {{ b64enc . }}
  {{- end }}
  {{- end }}
{{- end }}
{{- if and .Values.users (not .Values.existingUsersSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-users
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
data:
  users.yaml: {{ dict "users" .Values.users | toJson | b64enc }}
{{- end }}
