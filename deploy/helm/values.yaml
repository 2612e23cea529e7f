# How to install, upgrade, grow and shrink: docs/operate/kubernetes.md.

# Number of nodes. 3 or more survive the loss of one; 1 is for trials, and can grow.
replicas: 3

image:
  # `deploy/image` builds the image; push it to a registry that your cluster reaches.
  repository: localhost/triolet
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Replaces the names of all resources, which are RELEASE-triolet by default. It cannot change after the installation.
fullnameOverride: ""

# One volume claim for each node. Kubernetes allows no change of these values after the installation.
persistence:
  size: 10Gi
  # Default: the cluster's default class. Local disks are best: Triolet replicates itself.
  storageClass: ""
  # Further claims of each pod, which then hold all content; the first claim keeps the metadata. Kubernetes cannot change this later.
  disks:
    count: 0
    size: 100Gi
    storageClass: ""

# With "4+2" large objects are erasure-coded: 1.5 bytes per byte instead of 3. It needs three replicas from then on.
code: none

auth:
  # A Secret with the keys peer-secret, root-access-key, root-secret-key and admin-token; it replaces the values below.
  # Use one with Argo CD and `helm template`, which cannot read generated values back.
  existingSecret: ""
  rootAccessKey: root
  # Each of the three is generated once if it is empty.
  rootSecretKey: ""
  peerSecret: ""
  adminToken: ""
  # Stay valid besides the present ones during a rotation.
  previousRootSecretKey: ""
  previousPeerSecret: ""

# Buckets of root, which are created if they do not exist.
buckets: []

# Users, as in the users file of docs/reference/settings.md:
#   - name: backup
#     keys: [{ access_key: BACKUPKEY, secret_key: ... }]
users: []
# A Secret with such a file under the key users.yaml; it replaces `users`.
existingUsersSecret: ""

# Each installation and upgrade creates or replaces these entries (docs/operate/kubernetes.md#identities).
# One that you remove from here loses its access.
identities:
  #   - { name: read-data, document: { Version: "2012-10-17", Statement: [...] } }
  policies: []
  #   - { name: backup, policies: [read-data] }
  users: []
  #   - { name: team, members: [backup], policies: [readonly] }
  groups: []
  # With `kubernetes: true` the nodes use their service account to read the keys of this Kubernetes.
  #   - { name: k8s, url: "https://kubernetes.default.svc.cluster.local", kubernetes: true }
  issuers: []
  #   - { name: web, issuer: k8s, audience: triolet, claims: ["sub=system:serviceaccount:shop:web"], policies: [read-data] }
  roles: []

# Receivers of events (docs/reference/events.md). Each installation and upgrade sets the given fields,
# and deletes a webhook that you have removed from here.
#   - { name: thumbnails, url: "http://thumbs.shop:8080/", buckets: [photos], token: "...", signing_secret: "whsec_..." }
webhooks: []

# Further settings of all nodes (docs/reference/settings.md). A change restarts the pods one by one.
#   s3: { region: eu-home-1 }
#   log: { level: warning }
settings: {}

membership:
  # New pods join, and a pod with an emptied volume replaces its predecessor, without `triolet layout`.
  automatic: true

zones:
  # The label of Kubernetes nodes that names their zone; replicas are spread over zones. Reading it needs a ClusterRole.
  # With "" the chart creates none, and all nodes are in one zone.
  label: topology.kubernetes.io/zone

upgrade:
  # Upgrades although a node is down or data is being migrated. Requests may fail then.
  allowDegraded: false

shutdown:
  # Longest time that a pod waits until it can stop without a loss of quorum.
  waitSeconds: 540
  # Time after that in which it still serves, until no new connection reaches it.
  drainSeconds: 5
  # Time after that for requests in progress.
  requestSeconds: 30

service:
  type: ClusterIP
  port: 7330
  annotations: {}

networkPolicy:
  # Only the nodes reach each other's peer port; the other ports are open to all pods. It needs a network plugin that enforces policies.
  enabled: false

console:
  enabled: true
  # Public address of S3 in share links. Default: that of the Ingress.
  s3Url: ""

website:
  # Serves the web sites of buckets, with a Service of their own on port 7334 (docs/reference/websites.md).
  enabled: false
  # The host BUCKET.DOMAIN stands for a bucket, for each of these. With ingress.enabled, an Ingress of the sites routes *.DOMAIN.
  domains: []
  # Further hosts of that Ingress: the domains that you give to buckets with `triolet website add-domain`.
  hosts: []
  # A Secret with the certificate of all these names; with "" that Ingress serves plain HTTP.
  tlsSecret: ""
  serviceType: ClusterIP

encryption:
  # A Secret whose entry `keys` is a key file (triolet encryption new-key). The chart never creates or deletes it: without it encrypted
  # objects are lost. A changed one is read without a restart.
  existingSecret: ""

tls:
  # A Secret of the type kubernetes.io/tls: S3, the console and web sites then use TLS. A renewed one is read without a restart.
  existingSecret: ""

ingress:
  enabled: false
  className: ""
  # Host names of S3 and, unless it is empty, of the console.
  host: ""
  consoleHost: ""
  # A Secret with the certificate of both names; with "" the Ingress serves plain HTTP.
  tlsSecret: ""
  # Objects are large, and must not be buffered.
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"

# For the Prometheus Operator: a ServiceMonitor and the alerts of docs/operate/alerts.md.
monitoring:
  enabled: false
  # Labels by which your Prometheus selects both.
  labels: {}

# A node derives its buffers and its number of requests from the memory limit: docs/operate/configure.md.
resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 2Gi }

# The restricted Pod Security profile. On OpenShift set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 7330
  runAsGroup: 7330
  fsGroup: 7330
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# "required" never runs two nodes on one machine, and needs as many machines as replicas; "preferred" suits trials.
# By default a new cluster gets "required", and an upgrade keeps what the cluster has.
antiAffinity: ""
# Replaces the affinity that `antiAffinity` creates.
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
