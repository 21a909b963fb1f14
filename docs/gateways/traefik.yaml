# Traefik asks Grove's gateway "shop" about every request to the application. This is the static
# configuration, and traefik-routes.yaml has the rest. Needs Traefik 3.7.9.
entryPoints:
  web:
    address: 127.0.0.1:8080
    http:
      underscoreHeadersStrategy: delete
  # ForwardAuth takes one address, so it reaches Grove's nodes through this entry point.
  grove:
    address: 127.0.0.1:8081
    forwardedHeaders:
      trustedIPs: [127.0.0.1/32]
      notAppendXForwardedFor: true
providers:
  file:
    filename: docs/gateways/traefik-routes.yaml
