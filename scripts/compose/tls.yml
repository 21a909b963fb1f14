# The variant of docker-compose.yml whose API speaks TLS; `scripts/up -tls=FOLDER` starts it.
x-node: &node
  volumes:
    - &certificates ${GROVE_TLS_DIR:?a folder with ca.crt, tls.crt and tls.key}:/etc/grove/tls:ro
    - ./scripts/compose/tls/grove.hcl:/etc/grove/grove.hcl:ro
  healthcheck:
    test: ["CMD", "/grove", "status", "-health", "-address=https://127.0.0.1:8200", "-tls-server-name=grove1", "-ca-cert=/etc/grove/tls/ca.crt"]

x-environment: &environment # for the command line in the container
  GROVE_ADDR: https://127.0.0.1:8200
  GROVE_TLS_SERVER_NAME: grove1
  GROVE_CACERT: /etc/grove/tls/ca.crt

services:
  grove1:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove1:8200"}
  grove2:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove2:8200"}
  grove3:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove3:8200"}
  grove4:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove4:8200"}
  grove5:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove5:8200"}
  grove6:
    <<: *node
    environment: {<<: *environment, GROVE_API_ADDR: "https://grove6:8200"}
    volumes: [*certificates, "./scripts/compose/region/tls.hcl:/etc/grove/grove.hcl:ro"]
