package diagnosis

// SealChoices ends each refusal of a node that cannot use unseal keys as its seal, and names no other.
const SealChoices = `Give each node one of these blocks, and restart it (docs/seal.md):
  seal "awskms" { kms_key_id = "alias/grove" }   # or gcpckms, azurekeyvault, transit
  seal "static" { current_key_id = "1", current_key = "file:///run/secrets/grove-seal" }   # openssl rand -hex 32
  seal "shamir" { disabled = true }   # no seal: a copy of the disk reveals every secret`
