# Three peers on one machine, for evaluation. See EXPERIMENTAL.md.
name: ingestd

x-peer: &peer
  build:
    context: ../..
    dockerfile: packaging/containers/Dockerfile
  restart: unless-stopped
  stop_grace_period: 90s

x-environment: &environment
  INGESTD_INIT_PEERS: one:9096,two:9096,three:9096
  INGESTD_INIT_SECRET: ${CLUSTER_SECRET:?generate it with openssl rand -hex 32}
  INGESTD_INIT_TOKEN: ${ADMIN_TOKEN:?generate it with openssl rand -hex 32}
  INGESTD_CLUSTER_COPIES: "2"
  INGESTD_DATA_MEMORY: 512MiB
  # For separate disks, add volumes such as "/mnt/d1:/mnt/d1", owned by user 10001, to each service, and set:
  # INGESTD_STORAGE_DISKS: /mnt/d1,/mnt/d2

services:
  one:
    <<: *peer
    hostname: one
    environment:
      <<: *environment
      INGESTD_INIT_TLS: one
      INGESTD_CLUSTER_ADVERTISE: one:9096
    ports: ["127.0.0.1:9094:9094"]
    volumes: ["one:/var/lib/ingestd"]
  two:
    <<: *peer
    hostname: two
    environment:
      <<: *environment
      INGESTD_INIT_TLS: two
      INGESTD_CLUSTER_ADVERTISE: two:9096
    ports: ["127.0.0.1:9194:9094"]
    volumes: ["two:/var/lib/ingestd"]
  three:
    <<: *peer
    hostname: three
    environment:
      <<: *environment
      INGESTD_INIT_TLS: three
      INGESTD_CLUSTER_ADVERTISE: three:9096
    ports: ["127.0.0.1:9294:9094"]
    volumes: ["three:/var/lib/ingestd"]

volumes:
  one:
  two:
  three:
