# /etc/grove/seal.hcl is a link to this file. docker-compose.yml mounts a volume on this folder, and
# scripts/image writes a static seal there before a new cluster starts.
