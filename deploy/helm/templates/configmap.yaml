apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "triolet.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
data:
  triolet.yaml: {{ toJson .Values.settings | quote }}
  # A cluster forms only if no seed has one, so emptied pods never form a second one. A pod reads the seeds when it starts; they
  # are not in the StatefulSet, so a change of the replicas restarts no pod.
  seeds: {{ include "triolet.pods" . | replace " " ":7332," }}:7332
