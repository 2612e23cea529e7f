{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "triolet.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "triolet.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: s3 }, { port: admin }, { port: console }{{ if (.Values.website).enabled }}, { port: website }{{ end }}]
    - ports: [{ port: peer }]
      from:
        - podSelector:
            matchLabels: {{- include "triolet.selector" . | nindent 14 }}
{{- end }}
