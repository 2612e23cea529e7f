{{- if (.Values.website).enabled }}
{{- $name := include "triolet.name" . }}
{{- $hosts := .Values.website.hosts | default list }}
{{- range .Values.website.domains }}
{{- $hosts = append $hosts (printf "*.%s" .) }}
{{- end }}
# For the visitors of web sites. It can be exposed without S3.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-website
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "triolet.labels" . | nindent 4 }}
    app.kubernetes.io/component: website
spec:
  type: {{ .Values.website.serviceType | default "ClusterIP" }}
  selector: {{- include "triolet.selector" . | nindent 4 }}
  ports:
    - { name: website, port: 7334, targetPort: website, appProtocol: {{ include "triolet.scheme" . }} }
{{- if and .Values.ingress.enabled $hosts }}
{{- range list .Values.ingress.host .Values.ingress.consoleHost }}
{{- if has . $hosts }}
{{- fail (printf "website.hosts has %s, which is a host of the Ingress: no page may share an origin with S3 or the console" .) }}
{{- end }}
{{- end }}
{{- $backend := .Values.tls.existingSecret | empty | ternary dict (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-website
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
  annotations: {{- merge (dict) .Values.ingress.annotations $backend | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.website.tlsSecret }}
  tls:
    - { secretName: {{ . }}, hosts: {{ toJson $hosts }} }
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: {{ $name }}-website, port: { name: website } } } }
    {{- end }}
{{- end }}
{{- end }}
