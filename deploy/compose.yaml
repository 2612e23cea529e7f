# Three nodes, a load balancer and Prometheus, on one machine. Make the secrets once, then start:
#
#   (umask 077; for name in PEER_SECRET ROOT_SECRET_KEY ADMIN_TOKEN; do
#       echo "$name=$(openssl rand -hex 20)"
#   done > .env)
#   podman-compose up -d        # or: docker compose up -d
#
# S3: http://127.0.0.1:7330, access key "root", secret key in .env. Prometheus: http://127.0.0.1:9090
x-node: &node
  image: ${TRIOLET_IMAGE:-localhost/triolet}
  restart: unless-stopped
  read_only: true

x-settings: &settings
  TRIOLET_PEER_SEEDS: n1:7332,n2:7332,n3:7332
  TRIOLET_PEER_SECRET: ${PEER_SECRET:?see the first lines of this file}
  TRIOLET_ROOT_ACCESS_KEY: root
  TRIOLET_ROOT_SECRET_KEY: ${ROOT_SECRET_KEY:?see the first lines of this file}
  TRIOLET_ADMIN_LISTEN: 0.0.0.0:7331
  TRIOLET_ADMIN_TOKEN: ${ADMIN_TOKEN:?see the first lines of this file}
  # All clients have the address of the load balancer. With a fixed one for it, set TRIOLET_S3_TRUSTED_PROXIES
  # instead: docs/operate/load-balancer.md.
  TRIOLET_S3_CONNECTIONS_PER_CLIENT: "1024"

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      TRIOLET_NODE_NAME: n1
      TRIOLET_PEER_ADVERTISE: n1:7332
    volumes: ["n1:/data"]
  n2:
    <<: *node
    environment:
      <<: *settings
      TRIOLET_NODE_NAME: n2
      TRIOLET_PEER_ADVERTISE: n2:7332
    volumes: ["n2:/data"]
  n3:
    <<: *node
    environment:
      <<: *settings
      TRIOLET_NODE_NAME: n3
      TRIOLET_PEER_ADVERTISE: n3:7332
    volumes: ["n3:/data"]

  haproxy:
    image: ${HAPROXY_IMAGE:-docker.io/library/haproxy:lts}
    restart: unless-stopped
    # For clients of other machines put S3_ADDRESS=0.0.0.0 into .env.
    ports: ["${S3_ADDRESS:-127.0.0.1}:7330:7330"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]

  prometheus:
    image: ${PROMETHEUS_IMAGE:-docker.io/prom/prometheus:latest}
    restart: unless-stopped
    environment:
      ADMIN_TOKEN: ${ADMIN_TOKEN}
    entrypoint: ["sh", "-c"]
    command:
      - umask 077; echo "$$ADMIN_TOKEN" > /prometheus/token;
        exec prometheus --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

volumes:
  n1:
  n2:
  n3:
  prometheus:
