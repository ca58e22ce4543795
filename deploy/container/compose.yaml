# Runs a test cluster of three containers on this machine's loopback addresses:
#
#   make build
#   bin/tandem init --dir data/compose --data-dir /data --nodes n1=127.0.0.11,n2=127.0.0.12,n3=127.0.0.13
#   chown -R 10000:10000 data/compose/n?
#   docker compose -f deploy/container/compose.yaml up --build
#
# For calls between machines, run one of the services on each machine. The containers use the host's network on
# purpose, because a bridge would have to forward thousands of RTP ports.
# Floating addresses and the failover of H.323 calls need the capabilities NET_ADMIN and NET_RAW. Docker grants
# capabilities only to root, so add these lines to x-node and give the directories to root:
#   user: "0"
#   cap_drop: [ALL]
#   cap_add: [NET_ADMIN, NET_RAW]
# The node's watchdog dies with its container. An H.323 call then ends if its device sends anything before the takeover.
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
