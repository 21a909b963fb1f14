# Envoy asks Grove's gateway "shop" about every request to the application. Grove's configuration
# needs the listener in envoy.hcl.
static_resources:
  listeners:
    - address:
        socket_address: {address: 127.0.0.1, port_value: 8080}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: shop
                use_remote_address: true
                common_http_protocol_options: {headers_with_underscores_action: DROP_HEADER}
                upgrade_configs: [{upgrade_type: websocket}]
                route_config:
                  virtual_hosts:
                    - name: shop
                      domains: ["*"]
                      # The application could take a client's headers for statements of the gateway.
                      request_headers_to_remove: [authorization, forwarded, x-forwarded-host,
                        x-forwarded-method, x-forwarded-prefix, x-forwarded-uri, x-original-host,
                        x-original-method, x-original-uri, x-real-ip]
                      routes:
                        - match: {prefix: /}
                          route: {cluster: application, timeout: 0s} # uploads may take long
                http_filters:
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      transport_api_version: V3
                      include_peer_certificate: true
                      status_on_error: {code: ServiceUnavailable}
                      grpc_service:
                        envoy_grpc: {cluster_name: grove}
                        timeout: 5s
                        # Another node answers if one fails. Grove charges the repetition once.
                        retry_policy:
                          num_retries: 2
                          retry_on: connect-failure,refused-stream,reset,unavailable
                          retry_back_off: {base_interval: 0.025s}
                          retry_host_predicate:
                            - name: envoy.retry_host_predicates.previous_hosts
                              typed_config:
                                "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
  clusters:
    - name: application
      load_assignment:
        cluster_name: application
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 3000}}}
    - name: grove
      connect_timeout: 2s
      health_checks:
        - grpc_health_check: {}
          timeout: 2s
          interval: 2s
          no_traffic_interval: 2s
          unhealthy_threshold: 2
          healthy_threshold: 1
      load_assignment:
        cluster_name: grove
        endpoints:
          - lb_endpoints: # one for each node
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9191}}}
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9192}}}
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9193}}}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      transport_socket:
        name: envoy.transport_sockets.tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            tls_certificates:
              - certificate_chain: {filename: /etc/envoy/envoy.pem}
                private_key: {filename: /etc/envoy/envoy-key.pem}
            validation_context:
              trusted_ca: {filename: /etc/envoy/grove-ca.pem}
              match_typed_subject_alt_names:
                - {san_type: DNS, matcher: {exact: grove.example}}
