# Add this block to the configuration of every node that Envoy asks. Nodes on one machine need
# different ports: envoy.yaml expects 9191, 9192 and 9193.
listener "ext_authz" {
  address = "127.0.0.1:9191"
  gateway = "shop"

  tls_cert_file                      = "/etc/grove/grove.pem"
  tls_key_file                       = "/etc/grove/grove-key.pem"
  tls_client_ca_file                 = "/etc/grove/envoy-ca.pem"
  tls_require_and_verify_client_cert = true
}
