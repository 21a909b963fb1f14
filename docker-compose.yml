# Three nodes on one machine, two more in the profile five, and a non-voter in the profile region. scripts/up
# builds the image, starts them and makes the cluster. It keeps the project, its size, its TLS and the cluster key
# in .env, which `docker-compose` (v1.28 or later) and `docker compose` read too. docs/compose.md is the guide.
#
# Links between nodes are mutual TLS, always. The API is plain HTTP, and therefore published on
# loopback only; scripts/compose/tls.yml is the variant with TLS.

x-node: &node
  image: ${GROVE_IMAGE:-grove}
  user: "65532:65532"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 1g # the node keeps its heap below nine tenths of that
  pids_limit: 1024
  healthcheck:
    # Of a cluster and a leader is known; or waiting to be let into a cluster.
    test: ["CMD", "/grove", "status", "-health", "-address=http://127.0.0.1:8200"]
    interval: 5s
    timeout: 4s
    retries: 2
    start_period: 60s
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}
  stop_grace_period: 30s # to hand over leadership and answer what is under way
  restart: unless-stopped

x-environment: &environment
  GROVE_CLUSTER_KEY: ${GROVE_CLUSTER_KEY:?run scripts/image first, it writes .env}
  GROVE_ADDR: http://127.0.0.1:8200 # for the command line in the container

# All nodes share these volumes. The first has the key that seals their data, and the leader writes to the others.
x-shared:
  - &seal seal:/etc/grove-seal:ro
  - &backups backups:/var/backups/grove
  - &archive archive:/mnt/archive/grove

services:
  grove1:
    <<: *node
    build: .
    hostname: grove1
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove1
      GROVE_API_ADDR: http://grove1:8200
      GROVE_CLUSTER_ADDR: http://grove1:8201
    ports: ["127.0.0.1:${GROVE_PORT1:-8200}:8200"]
    volumes: ["grove1:/data", "grove1-audit:/var/log/grove", *seal, *backups, *archive]

  grove2:
    <<: *node
    hostname: grove2
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove2
      GROVE_API_ADDR: http://grove2:8200
      GROVE_CLUSTER_ADDR: http://grove2:8201
    ports: ["127.0.0.1:${GROVE_PORT2:-8210}:8200"]
    volumes: ["grove2:/data", "grove2-audit:/var/log/grove", *seal, *backups, *archive]

  grove3:
    <<: *node
    hostname: grove3
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove3
      GROVE_API_ADDR: http://grove3:8200
      GROVE_CLUSTER_ADDR: http://grove3:8201
    ports: ["127.0.0.1:${GROVE_PORT3:-8220}:8200"]
    volumes: ["grove3:/data", "grove3-audit:/var/log/grove", *seal, *backups, *archive]

  grove4:
    <<: *node
    profiles: [five]
    hostname: grove4
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove4
      GROVE_API_ADDR: http://grove4:8200
      GROVE_CLUSTER_ADDR: http://grove4:8201
    ports: ["127.0.0.1:${GROVE_PORT4:-8230}:8200"]
    volumes: ["grove4:/data", "grove4-audit:/var/log/grove", *seal, *backups, *archive]

  grove5:
    <<: *node
    profiles: [five]
    hostname: grove5
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove5
      GROVE_API_ADDR: http://grove5:8200
      GROVE_CLUSTER_ADDR: http://grove5:8201
    ports: ["127.0.0.1:${GROVE_PORT5:-8240}:8200"]
    volumes: ["grove5:/data", "grove5-audit:/var/log/grove", *seal, *backups, *archive]

  # A non-voter as it would run in a distant region. Its listener answers from its own state.
  grove6:
    <<: *node
    profiles: [region]
    hostname: grove6
    environment:
      <<: *environment
      GROVE_RAFT_NODE_ID: grove6
      GROVE_API_ADDR: http://grove6:8200
      GROVE_CLUSTER_ADDR: http://grove6:8201
    ports: ["127.0.0.1:${GROVE_PORT6:-8250}:8200"]
    volumes: ["grove6:/data", "grove6-audit:/var/log/grove", *seal, *backups, *archive,
      "./scripts/compose/region/grove.hcl:/etc/grove/grove.hcl:ro"]

volumes:
  grove1:
  grove2:
  grove3:
  grove4:
  grove5:
  grove6:
  grove1-audit:
  grove2-audit:
  grove3-audit:
  grove4-audit:
  grove5-audit:
  grove6-audit:
  backups:
  archive:
  seal:
