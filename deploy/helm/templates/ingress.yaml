{{- if .Values.ingress.enabled }}
{{- $name := include "triolet.name" . }}
{{- $console := .Values.console.enabled | ternary .Values.ingress.consoleHost "" }}
{{- $backend := .Values.tls.existingSecret | empty | ternary dict (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
  annotations: {{- merge (dict) .Values.ingress.annotations $backend | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - { secretName: {{ . }}, hosts: {{ list $.Values.ingress.host $console | compact | toJson }} }
  {{- end }}
  rules:
    - host: {{ .Values.ingress.host | quote }}
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: {{ $name }}, port: { name: s3 } } } }
    {{- with $console }}
    - host: {{ quote . }}
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: {{ $name }}-admin, port: { name: console } } } }
    {{- end }}
{{- end }}
