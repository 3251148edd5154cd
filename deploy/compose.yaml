# A cluster of separate daemons on one machine: three metadata nodes, three chunk servers with three
# volumes each, and a gateway with S3 at port 9000 and Swift at 8080. To try it, from the source root:
#
#   docker compose --file deploy/compose.yaml up --build --detach --wait
#   docker compose --file deploy/compose.yaml run --rm cli cluster status
#   docker compose --file deploy/compose.yaml run --rm cli console    # prints a login URL
#   docker compose --file deploy/compose.yaml run --rm cli bucket create photos
#   docker compose --file deploy/compose.yaml run --rm --volume "$PWD:/here:ro" cli \
#       object put photos cat.jpg /here/cat.jpg
#   docker compose --file deploy/compose.yaml run --rm cli user create default:me --role admin
#   docker compose --file deploy/compose.yaml run --rm cli key create default:me
#
# The last two commands create a user, who can log in to Swift at http://localhost:8080/auth/v1.0,
# and an access key for S3 at http://localhost:9000.
# With one chunk server stopped, all objects can still be read and written.
name: cairn

x-node: &node
  image: cairn
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck: { test: [CMD, cairn, ready], interval: 2s, timeout: 5s, start_period: 5m }
  depends_on:
    secret:
      condition: service_completed_successfully

x-meta: &meta
  <<: *node
  environment: &meta-environment
    CAIRN_DATA: /var/lib/cairn/meta
    CAIRN_LISTEN: 0.0.0.0:7800
    CAIRN_PEERS: meta1:7800,meta2:7800,meta3:7800
    CAIRN_SECRET_FILE: /cluster/secret
  command: [meta]

x-chunk: &chunk
  <<: *node
  environment: &chunk-environment
    CAIRN_DATA: /var/lib/cairn/chunk
    CAIRN_LISTEN: 0.0.0.0:7800
    CAIRN_META: meta1:7800,meta2:7800,meta3:7800
    CAIRN_SECRET_FILE: /cluster/secret
    CAIRN_VOLUMES: /var/lib/cairn/a,/var/lib/cairn/b,/var/lib/cairn/c
  command: [chunk]

services:
  # Creates the cluster secret on the first start.
  secret:
    image: cairn
    pull_policy: never
    build:
      context: ..
      dockerfile: deploy/Containerfile
    command: secret new /cluster/secret --if-missing
    healthcheck: { disable: true }
    volumes: [cluster:/cluster]

  # Creates the first operator and its credentials file on the first start.
  operator:
    image: cairn
    pull_policy: never
    depends_on:
      meta1: { condition: service_healthy }
      meta2: { condition: service_healthy }
      meta3: { condition: service_healthy }
    command: >-
      user create operator --role operator --secret-file /cluster/secret --meta meta1:7800,meta2:7800,meta3:7800
      --timeout 60s --out /cluster/credentials.toml --if-missing
    healthcheck: { disable: true }
    volumes: [cluster:/cluster]

  meta1:
    <<: *meta
    hostname: meta1
    environment: { <<: *meta-environment, CAIRN_ADVERTISE: "meta1:7800" }
    volumes: [cluster:/cluster:ro, meta1:/var/lib/cairn]
  meta2:
    <<: *meta
    hostname: meta2
    environment: { <<: *meta-environment, CAIRN_ADVERTISE: "meta2:7800" }
    volumes: [cluster:/cluster:ro, meta2:/var/lib/cairn]
  meta3:
    <<: *meta
    hostname: meta3
    environment: { <<: *meta-environment, CAIRN_ADVERTISE: "meta3:7800" }
    volumes: [cluster:/cluster:ro, meta3:/var/lib/cairn]

  chunk1:
    <<: *chunk
    hostname: chunk1
    environment: { <<: *chunk-environment, CAIRN_ADVERTISE: "chunk1:7800" }
    volumes: [cluster:/cluster:ro, chunk1:/var/lib/cairn]
  chunk2:
    <<: *chunk
    hostname: chunk2
    environment: { <<: *chunk-environment, CAIRN_ADVERTISE: "chunk2:7800" }
    volumes: [cluster:/cluster:ro, chunk2:/var/lib/cairn]
  chunk3:
    <<: *chunk
    hostname: chunk3
    environment: { <<: *chunk-environment, CAIRN_ADVERTISE: "chunk3:7800" }
    volumes: [cluster:/cluster:ro, chunk3:/var/lib/cairn]

  gateway:
    <<: *node
    environment:
      CAIRN_LISTEN: 0.0.0.0:8080
      CAIRN_CDN_LISTEN: 0.0.0.0:8081
      CAIRN_S3_LISTEN: 0.0.0.0:9000
      CAIRN_CONSOLE_LISTEN: 0.0.0.0:9001
      CAIRN_ADMIN_LISTEN: 127.0.0.1:7800
      CAIRN_META: meta1:7800,meta2:7800,meta3:7800
      CAIRN_SECRET_FILE: /cluster/secret
    command: [gateway]
    # `up --wait` fails on a service that exits, unless another one waits for that.
    depends_on:
      operator: { condition: service_completed_successfully }
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:8081:8081", "127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    volumes: [cluster:/cluster:ro]

  # The command line, once the cluster is up: docker compose run --rm cli ...
  cli:
    image: cairn
    pull_policy: never
    profiles: [cli]
    healthcheck: { disable: true }
    environment:
      CAIRN_CREDENTIALS: /cluster/credentials.toml
    volumes: [cluster:/cluster:ro]

volumes:
  cluster:
  meta1:
  meta2:
  meta3:
  chunk1:
  chunk2:
  chunk3:
