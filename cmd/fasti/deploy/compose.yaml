# A cluster of three nodes on one machine. docs/install.md explains how to start it.
name: fasti

x-environment: &environment
  FASTI_JOIN: fasti1:7433,fasti2:7433,fasti3:7433
  FASTI_TOKEN: ${FASTI_TOKEN:?put the cluster's token into the file .env}

x-node: &node
  image: fasti
  pull_policy: never # the service fasti1 builds the image
  command: [start]
  environment: *environment
  restart: unless-stopped
  stop_grace_period: 2m
  # Without a limit here or in FASTI_MAX_MEMORY, each node would size its cache for the whole machine.
  mem_limit: 2g

services:
  # A node tells the others its host name, so that name must be the name of its service.
  fasti1:
    <<: *node
    build:
      context: ../../..
      args:
        COMMIT: ${COMMIT:-unknown}
    hostname: fasti1
    ports: ["127.0.0.1:5433:5433", "127.0.0.1:8433:8433"]
    volumes: ["fasti1:/var/lib/fasti"]
  fasti2:
    <<: *node
    hostname: fasti2
    ports: ["127.0.0.1:5434:5433", "127.0.0.1:8434:8433"]
    volumes: ["fasti2:/var/lib/fasti"]
  fasti3:
    <<: *node
    hostname: fasti3
    ports: ["127.0.0.1:5435:5433", "127.0.0.1:8435:8433"]
    volumes: ["fasti3:/var/lib/fasti"]

  # Founds the cluster and exits. It changes nothing if the cluster exists.
  init:
    image: fasti
    pull_policy: never
    command: [init]
    environment: *environment
    depends_on: [fasti1, fasti2, fasti3]
    restart: on-failure
    healthcheck:
      disable: true

volumes:
  fasti1:
  fasti2:
  fasti3:
