{{- $name := include "triolet.name" . }}
{{- $users := .Values.existingUsersSecret | default (.Values.users | empty | ternary "" (printf "%s-users" $name)) }}
{{- $ingress := .Values.ingress }}
{{- $disks := .Values.persistence.disks }}
{{- $diskNumbers := untilStep 1 (add1 $disks.count | int) 1 }}
{{- $s3Url := .Values.console.s3Url | default ($ingress.enabled | ternary (printf "%s://%s" ($ingress.tlsSecret | empty | ternary "http" "https") $ingress.host) "") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-admin
  # No pod is ready before the others run. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "triolet.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "triolet.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/settings: {{ list .Values.settings .Values.auth .Values.users | toJson | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "triolet.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      {{- $needsToken := ne .Values.zones.label "" }}
      {{- range (.Values.identities).issuers }}{{ if .kubernetes }}{{ $needsToken = true }}{{ end }}{{ end }}
      automountServiceAccountToken: {{ $needsToken }}
      {{- with .Values.shutdown }}
      terminationGracePeriodSeconds: {{ add .waitSeconds .drainSeconds .requestSeconds 25 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      affinity:
        {{- $others := dict "matchLabels" (include "triolet.selector" . | fromYaml) }}
        {{- $machine := dict "labelSelector" $others "topologyKey" "kubernetes.io/hostname" }}
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          {{- if eq (include "triolet.antiAffinity" .) "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $machine }}]
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - { weight: 100, podAffinityTerm: {{ toJson $machine }} }
            {{- with .Values.zones.label }}
            - { weight: 50, podAffinityTerm: {{ dict "labelSelector" $others "topologyKey" . | toJson }} }
            {{- end }}
        {{- end }}
      containers:
        - name: triolet
          {{- include "triolet.container" . | nindent 10 }}
          {{- with .Values.zones.label }}
          command:
            - sh
            - -ec
            - |
              # The zone is a label of the machine. A node that has data starts without it: its zone is in the layout.
              account=/var/run/secrets/kubernetes.io/serviceaccount
              if machine=$(echo "Authorization: Bearer $(cat $account/token)" | curl --silent --show-error --fail --max-time 5 --retry 3 \
                  --retry-all-errors --cacert $account/ca.crt --header @- "https://kubernetes.default.svc/api/v1/nodes/$MACHINE?pretty=true"); then
                zone=$(echo "$machine" | sed -n 's|^      "{{ . }}": "\(.*\)",\?$|\1|p' | head -n 1)
                if [ -n "$zone" ]; then export TRIOLET_NODE_ZONE="$zone"; fi
              elif [ ! -e /data/format ]; then
                echo "cannot read the labels of $MACHINE: check the ClusterRole, or set zones.label to an empty string" >&2
                exit 1
              fi
              exec triolet serve
          {{- else }}
          command: [triolet, serve]
          {{- end }}
          env:
            - { name: MACHINE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: TRIOLET_CONFIG, value: /settings/triolet.yaml }
            - { name: TRIOLET_NODE_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: TRIOLET_NODE_DATA, value: /data }
            {{- if not (dig "node" "capacity" "" .Values.settings) }}
            # On a shared disk the file system is larger than the claim.
            {{- if $diskNumbers }}
            - { name: TRIOLET_NODE_CAPACITY, value: {{ mul $disks.count (regexFind "^[0-9]+" $disks.size) }}{{ regexFind "[MGT]i$" $disks.size }}B }
            {{- else }}
            - { name: TRIOLET_NODE_CAPACITY, value: {{ .Values.persistence.size }}B }
            {{- end }}
            {{- end }}
            {{- with $diskNumbers }}
            - { name: TRIOLET_NODE_DISKS, value: "/disks/{{ join ",/disks/" . }}" }
            # A pod does not start without its claims, so an empty directory is a new disk.
            - { name: TRIOLET_NODE_ADD_DISKS, value: automatic }
            {{- end }}
            {{- if ne .Values.code "none" }}
            - { name: TRIOLET_CODE, value: {{ quote .Values.code }} }
            {{- end }}
            # [::] stands for the addresses of both versions of IP, whichever the pod has.
            {{- range $section, $port := dict "s3" 7330 "peer" 7332 }}
            - { name: TRIOLET_{{ upper $section }}_LISTEN, value: {{ dig $section "listen" (printf "[::]:%d" $port) $.Values.settings | quote }} }
            {{- end }}
            - { name: TRIOLET_PEER_ADVERTISE, value: "$(TRIOLET_NODE_NAME):7332" }
            - { name: TRIOLET_PEER_SEEDS, valueFrom: { configMapKeyRef: { name: {{ $name }}, key: seeds } } }
            - { name: TRIOLET_PEER_SECRET_FILE, value: /secrets/peer-secret }
            - { name: TRIOLET_MEMBERSHIP_AUTOMATIC, value: {{ .Values.membership.automatic | quote }} }
            - { name: TRIOLET_ROOT_ACCESS_KEY, valueFrom: { secretKeyRef: { name: {{ include "triolet.secret" . }}, key: root-access-key } } }
            - { name: TRIOLET_ROOT_SECRET_KEY_FILE, value: /secrets/root-secret-key }
            - { name: TRIOLET_ADMIN_LISTEN, value: "[::]:7331" }
            - { name: TRIOLET_ADMIN_TOKEN_FILE, value: /secrets/admin-token }
            - name: TRIOLET_ADMIN_HOSTS
              value: {{ concat (list "$(TRIOLET_NODE_NAME)" (printf "%s-admin" $name) (printf "%s-admin.%s.svc" $name .Release.Namespace)) (dig "admin" "hosts" list .Values.settings | toStrings) | join "," | quote }}
            - { name: TRIOLET_CONSOLE_LISTEN, value: {{ .Values.console.enabled | ternary "[::]:7333" "none" | quote }} }
            {{- if (.Values.website).enabled }}
            - { name: TRIOLET_WEBSITE_LISTEN, value: "[::]:7334" }
            {{- with .Values.website.domains }}
            - { name: TRIOLET_WEBSITE_DOMAINS, value: {{ join "," . | quote }} }
            {{- end }}
            {{- end }}
            - { name: TRIOLET_S3_DRAIN_DELAY, value: {{ .Values.shutdown.drainSeconds }}s }
            - { name: TRIOLET_S3_STOP_TIMEOUT, value: {{ .Values.shutdown.requestSeconds }}s }
            {{- with $s3Url }}
            - { name: TRIOLET_CONSOLE_S3_URL, value: {{ quote . }} }
            {{- end }}
            {{- with .Values.buckets }}
            - { name: TRIOLET_BUCKETS, value: {{ join "," . | quote }} }
            {{- end }}
            {{- if $users }}
            - { name: TRIOLET_USERS_FILE, value: /users/users.yaml }
            {{- end }}
            {{- if .Values.encryption.existingSecret }}
            - { name: TRIOLET_ENCRYPTION_KEY_FILE, value: /encryption/keys }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: TRIOLET_TLS_CERT, value: /tls/tls.crt }
            - { name: TRIOLET_TLS_KEY, value: /tls/tls.key }
            {{- end }}
          ports:
            - { name: s3, containerPort: 7330 }
            - { name: admin, containerPort: 7331 }
            - { name: peer, containerPort: 7332 }
            - { name: console, containerPort: 7333 }
            {{- if (.Values.website).enabled }}
            - { name: website, containerPort: 7334 }
            {{- end }}
          # A start after a crash may take minutes. Neither this probe nor the next one needs a quorum.
          startupProbe:
            httpGet: { path: /health/live, port: admin }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 3600
          livenessProbe:
            httpGet: { path: /health/live, port: admin }
            timeoutSeconds: 5
            failureThreshold: 6
          # Three failures must fit into shutdown.drainSeconds: if only the container restarts, nothing else takes the pod out of the Service.
          readinessProbe:
            httpGet: { path: /health/serving, port: admin }
            periodSeconds: 1
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                command: [triolet, may-stop, --wait, --or-all, --timeout, {{ .Values.shutdown.waitSeconds | quote }}]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- range $diskNumbers }}
            - { name: disk-{{ . }}, mountPath: /disks/{{ . }} }
            {{- end }}
            - { name: settings, mountPath: /settings, readOnly: true }
            - { name: secrets, mountPath: /secrets, readOnly: true }
            {{- if $users }}
            - { name: users, mountPath: /users, readOnly: true }
            {{- end }}
            {{- if .Values.encryption.existingSecret }}
            - { name: encryption, mountPath: /encryption, readOnly: true }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: settings, configMap: { name: {{ $name }} } }
        - { name: secrets, secret: { secretName: {{ include "triolet.secret" . }}, defaultMode: 0440 } }
        {{- with $users }}
        - { name: users, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
        {{- with .Values.encryption.existingSecret }}
        - { name: encryption, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
        {{- with .Values.tls.existingSecret }}
        - { name: tls, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.persistence.size }} } }
    {{- range $diskNumbers }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: disk-{{ . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $disks.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ $disks.size }} } }
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "triolet.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "triolet.selector" . | nindent 6 }}
