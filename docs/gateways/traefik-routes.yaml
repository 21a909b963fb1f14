# The dynamic configuration that belongs to traefik.yaml.
http:
  routers:
    shop:
      entryPoints: [web]
      rule: PathPrefix(`/`)
      middlewares: [no-upgrade, grove, strip]
      service: application
    # Only WebSockets may upgrade. After an upgrade to h2c, further requests would pass unchecked.
    shop-websocket:
      entryPoints: [web]
      rule: HeaderRegexp(`Upgrade`, `(?i)^websocket$`)
      middlewares: [websocket, grove, strip]
      service: application
    grove:
      entryPoints: [grove]
      rule: PathPrefix(`/v1/sys/grove/authorize/`)
      middlewares: [retry]
      service: grove

  middlewares:
    grove:
      forwardAuth:
        address: http://127.0.0.1:8081/v1/sys/grove/authorize/shop
        # With true, the X-Forwarded-Uri of a client could choose the path that Grove checks.
        trustForwardHeader: false
        # Traefik removes the client's headers that match, and then copies Grove's.
        authResponseHeadersRegex: (?i)^x[^a-z0-9]grove[^a-z0-9]
        maxResponseBodySize: 65536
    # The entry point removes a client's X-Forwarded-* and X-Real-Ip. The application could take the
    # following headers for statements of the gateway too.
    strip:
      headers:
        customRequestHeaders:
          Authorization: ""
          Forwarded: ""
          X-Original-Host: ""
          X-Original-Method: ""
          X-Original-URI: ""
    no-upgrade:
      headers:
        customRequestHeaders: {Upgrade: ""}
    websocket:
      headers:
        customRequestHeaders: {Upgrade: websocket}
    retry:
      retry: {attempts: 3}

  services:
    application:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:3000
    grove:
      loadBalancer:
        healthCheck: {path: /v1/sys/health, interval: 2s, timeout: 1s}
        servers:
          - url: http://127.0.0.1:8200
          - url: http://127.0.0.1:8210
          - url: http://127.0.0.1:8220
