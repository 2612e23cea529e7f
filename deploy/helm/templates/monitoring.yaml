{{- if .Values.monitoring.enabled }}
{{- $labels := merge (include "triolet.labels" . | fromYaml) .Values.monitoring.labels }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "triolet.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: {{ quote .Release.Name }}
      app.kubernetes.io/name: triolet
      app.kubernetes.io/component: admin
  endpoints:
    - port: admin
      authorization:
        credentials: { name: {{ include "triolet.secret" . }}, key: admin-token }
      # The alerts and the dashboard select this job; a pod keeps its name, but not its IP address.
      relabelings:
        - { action: replace, targetLabel: job, replacement: triolet }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "triolet.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
