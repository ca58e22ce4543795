# Three nodes on the loopback of this machine, to try a cluster out of containers:
#
#   make build
#   bin/tandem init --dir data/compose --data-dir /data --nodes n1=127.0.0.11,n2=127.0.0.12,n3=127.0.0.13
#   chown -R 10000:10000 data/compose/n?
#   docker compose -f deploy/container/compose.yaml up --build
#
# For calls between machines run one of the services on each. The host's network is
# used on purpose: a bridge would stand between RTP and its thousands of ports.
# The image has no root certificates: for mail, webhooks and sinks over TLS mount /etc/ssl/certs.
x-node: &node
  build:
    context: ../..
    dockerfile: deploy/container/Dockerfile
  image: tandem
  network_mode: host
  restart: always
  stop_grace_period: 45s # the node drains before it stops
  ulimits:
    nofile: 262144

services:
  n1:
    <<: *node
    volumes: ["../../data/compose/n1:/data"]
  n2:
    <<: *node
    volumes: ["../../data/compose/n2:/data"]
  n3:
    <<: *node
    volumes: ["../../data/compose/n3:/data"]
