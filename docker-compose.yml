# Five independent Redis masters, for development:
#
#   make up                  docker compose up -d, or docker-compose up -d
#   make stop NODES=node3    see a lock survive the loss of a node
#   make down                remove them
#
# Where no registry can be reached: make image && export REDIS_IMAGE=go-redlock-test/redis:local
# The ports are published on the loopback interface only, as these nodes ask for no password.
# This is no model for production: there, the five belong on five machines that do not fail together.

x-node: &node
  image: ${REDIS_IMAGE:-redis:7.2-alpine}
  command:
    - redis-server
    - --port
    - "6379"
    - --protected-mode
    - "no"
    - --save
    - ""
    - --maxmemory-policy
    - noeviction
  # redis-cli is in the official images and in the one that `make image` builds; -e makes an error reply
  # (LOADING, say) count as one. CMD and not CMD-SHELL: the local image has no shell.
  healthcheck:
    test: ["CMD", "redis-cli", "-e", "ping"]
    interval: 2s
    timeout: 2s
    retries: 5
    start_period: 10s

version: "3.4" # the plugin ignores it; docker-compose 1.29 needs it for the x- key above

services:
  node1:
    <<: *node
    ports: ["127.0.0.1:${NODE_PORT_1:-6381}:6379"]
  node2:
    <<: *node
    ports: ["127.0.0.1:${NODE_PORT_2:-6382}:6379"]
  node3:
    <<: *node
    ports: ["127.0.0.1:${NODE_PORT_3:-6383}:6379"]
  node4:
    <<: *node
    ports: ["127.0.0.1:${NODE_PORT_4:-6384}:6379"]
  node5:
    <<: *node
    ports: ["127.0.0.1:${NODE_PORT_5:-6385}:6379"]
