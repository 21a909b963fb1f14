# Both packages source this file at a first installation, once /etc/grove/grove.hcl is the sample and the
# only configuration. It adds a static seal to that file, so that the node starts without an operator.
# The block is no part of the sample, because an upgrade would then bring it to a node without the key.
# shellcheck shell=sh

key=/etc/grove/static-seal.key

# needs_seal is false for a node of an earlier installation that had no key, and for a seal in variables.
needs_seal() {
	! grep -qsE '^[[:space:]]*(GROVE|BAO|VAULT)_SEAL_TYPE=' /etc/default/grove || return 1
	[ -e "$key" ] || [ ! -e /var/lib/grove/credentials.json ]
}

if needs_seal; then
	if [ ! -e "$key" ]; then
		(umask 077 && od -An -v -tx1 -N32 /dev/urandom | tr -d ' \n' >"$key.new")
		sync "$key.new"
		mv "$key.new" "$key"
	fi
	chown root:grove "$key"
	chmod 0640 "$key"
	# The ID follows from the key, so that a cluster notices members with different keys.
	cat >>/etc/grove/grove.hcl <<EOF

# The data directory opens only with this block and its key.
seal "static" {
  current_key_id = "$(sha256sum <"$key" | cut -c1-8)"
  current_key    = "file://$key"
}
EOF
	cat <<EOF

The key in $key seals the data. Keep a copy of it and of /etc/grove/grove.hcl
on another machine, apart from the backups. Without the key, this node does not start.
EOF
fi
