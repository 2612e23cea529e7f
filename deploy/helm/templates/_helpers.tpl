{{/* Short enough for the suffixes of pods, hooks and revisions. */}}
{{- define "triolet.name" -}}
{{- $name := contains "triolet" .Release.Name | ternary .Release.Name (printf "%s-triolet" .Release.Name) -}}
{{- /* The name of a Service must begin with a letter. */ -}}
{{- if regexMatch "^[0-9]" $name }}{{ $name = printf "triolet-%s" .Release.Name }}{{ end -}}
{{- .Values.fullnameOverride | default $name | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{/* Selects the pods of the nodes. Selectors and claims are immutable, so they name no version. */}}
{{- define "triolet.selector" -}}
app.kubernetes.io/name: triolet
app.kubernetes.io/instance: {{ quote .Release.Name }}
app.kubernetes.io/component: node
{{- end }}

{{- define "triolet.labels" -}}
app.kubernetes.io/name: triolet
app.kubernetes.io/instance: {{ quote .Release.Name }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The names of all pods, separated by spaces. Each is also the name of its node and of its Service. */}}
{{- define "triolet.pods" -}}
{{- range $index := until (int .Values.replicas) }}{{ if $index }} {{ end }}{{ include "triolet.name" $ }}-{{ $index }}{{ end -}}
{{- end }}

{{- define "triolet.secret" -}}
{{ .Values.auth.existingSecret | default (include "triolet.name" .) }}
{{- end }}

{{- define "triolet.scheme" -}}
{{ .Values.tls.existingSecret | empty | ternary "http" "https" }}
{{- end }}

{{/* The value, or else "required" for a new cluster. Volumes that exist may share a machine, and would strand their pods. */}}
{{- define "triolet.antiAffinity" -}}
{{- $name := include "triolet.name" . -}}
{{- if .Values.antiAffinity -}}
{{- .Values.antiAffinity -}}
{{- else if .Release.IsUpgrade -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- dig "spec" "template" "spec" "affinity" "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $set | empty | ternary "preferred" "required" -}}
{{- else -}}
{{- lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) | empty | ternary "required" "preferred" -}}
{{- end -}}
{{- end }}

{{/* What the pods of nodes, hooks and tests have in common. */}}
{{- define "triolet.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "triolet.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{/* A pod that runs one command; takes the root context, a name, the hook, the command, and optionally a further Secret. */}}
{{- define "triolet.hook" -}}
{{- $ := .root -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "triolet.name" $ }}-{{ .name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "triolet.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      {{- include "triolet.pod" $ | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: {{ .name }}
          {{- include "triolet.container" $ | nindent 10 }}
          command: {{ toJson .command }}
          resources: { requests: { cpu: 10m, memory: 32Mi }, limits: { memory: 128Mi } }
          volumeMounts: [{ name: secrets, mountPath: /secrets, readOnly: true }]
      volumes:
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              {{- range compact (list (include "triolet.secret" $) .secret) }}
              - secret: { name: {{ . }} }
              {{- end }}
{{- end }}
