# The configuration of grove6 in docker-compose.yml: a non-voter whose listener answers from its own state.
listener "tcp" {
  address         = "0.0.0.0:8200"
  cluster_address = "0.0.0.0:8201"
  stale_reads     = true
  tls_disable     = true # for clients; nodes always talk over mutual TLS
}

storage "raft" {
  path      = "/data"
  non_voter = true

  retry_join {
    leader_api_addr = "http://grove1:8200"
  }

  retry_join {
    leader_api_addr = "http://grove2:8200"
  }

  retry_join {
    leader_api_addr = "http://grove3:8200"
  }
}

log_level = "info"
