# Settings of this node. As it is, the file starts one node alone.
#
# All settings:  triolet config settings     (or: man triolet)
# Validate with: triolet config check --config /etc/triolet/triolet.yaml
node:
  data: /var/lib/triolet
  # What fails together, such as a rack: replicas are spread over zones.
  # zone: rack1

s3:
  listen: 0.0.0.0:7330

admin:
  listen: 127.0.0.1:7331
  # Required for administration, and for clients of other machines such as Prometheus, which also need
  # listen: 0.0.0.0:7331. The package creates the file; root's commands on this machine read it.
  token_file: /etc/triolet/admin.token

# The web console. For other machines use 0.0.0.0:7333, with TLS; none turns it off.
# console:
#   listen: 127.0.0.1:7333

# Web sites from buckets, at BUCKET.sites.example.com:7334 (triolet website --help). Off by default.
# website:
#   listen: 0.0.0.0:7334
#   domains: [sites.example.com]

# A cluster of several nodes: set both parts before the first start. Only peer.advertise differs
# between nodes. Each secret is made once and copied to all nodes:
#   (umask 077; openssl rand -hex 32 > /etc/triolet/peer.secret)
#   chown triolet: /etc/triolet/*.secret
# peer:
#   advertise: 10.0.0.1:7332
#   seeds: ["10.0.0.1:7332", "10.0.0.2:7332", "10.0.0.3:7332"]
#   secret_file: /etc/triolet/peer.secret
# root:
#   access_key: root
#   secret_key_file: /etc/triolet/root.secret

# Created at start if they do not exist.
# buckets: [backups]
