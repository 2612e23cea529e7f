{{- $name := include "triolet.name" . }}
# For clients: the pods that serve.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "triolet.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: {{ .Values.service.port }}, targetPort: s3, appProtocol: {{ include "triolet.scheme" . }} }
---
# For the console and Prometheus. It is never exposed with the Service above.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "triolet.labels" . | nindent 4 }}
    app.kubernetes.io/component: admin
spec:
  selector: {{- include "triolet.selector" . | nindent 4 }}
  ports:
    - { name: admin, port: 7331, targetPort: admin }
    {{- if .Values.console.enabled }}
    - { name: console, port: 7333, targetPort: console, appProtocol: {{ include "triolet.scheme" . }} }
    # Without console.s3Url, share links have the console's host and this port.
    - { name: s3, port: 7330, targetPort: s3, appProtocol: {{ include "triolet.scheme" . }} }
    {{- end }}
{{- range include "triolet.pods" . | splitList " " }}
---
# The address of one node. Unlike the name of a pod it resolves before the pod exists, and no cache keeps an old IP address for it.
apiVersion: v1
kind: Service
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "triolet.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ . }}
  ports:
    - { name: admin, port: 7331, targetPort: admin }
    - { name: peer, port: 7332, targetPort: peer }
{{- end }}
