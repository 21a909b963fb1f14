#!/bin/sh
# The entry point of the image grove-compat. It takes the commands and variables of the images of
# Vault and OpenBao; docs/drop-in.md lists them.
set -eu
ulimit -c 0 # a core dump would hold secrets

# with_interface NAME URL prints URL with the IPv4 address of a network interface as its host.
with_interface() {
	host=$(ip -o -4 address show dev "$1" | sed -n '1s|.* inet \([0-9.]*\).*|\1|p')
	[ -n "$host" ] || { echo "The network interface $1 has no IPv4 address." >&2; return 1; }
	echo "$2" | sed "s|://[^:/]*|://$host|"
}

redirect=${BAO_REDIRECT_ADDR:-${VAULT_REDIRECT_ADDR:-}}
interface=${BAO_REDIRECT_INTERFACE:-${VAULT_REDIRECT_INTERFACE:-}}
[ -z "$interface" ] || redirect=$(with_interface "$interface" "${redirect:-http://0.0.0.0:8200}")
[ -z "$redirect" ] || export VAULT_API_ADDR="${VAULT_API_ADDR:-$redirect}"

interface=${BAO_CLUSTER_INTERFACE:-${VAULT_CLUSTER_INTERFACE:-}}
if [ -n "$interface" ]; then
	BAO_CLUSTER_ADDR=$(with_interface "$interface" "${BAO_CLUSTER_ADDR:-${VAULT_CLUSTER_ADDR:-https://0.0.0.0:8201}}")
	export BAO_CLUSTER_ADDR
fi

if [ -n "${BAO_LOCAL_CONFIG:-}" ]; then
	printf '%s\n' "$BAO_LOCAL_CONFIG" >/openbao/config/local.json
elif [ -n "${VAULT_LOCAL_CONFIG:-}" ]; then
	printf '%s\n' "$VAULT_LOCAL_CONFIG" >/vault/config/local.json
fi

case ${1:-} in
vault | bao | grove | */*) ;;
server)
	shift
	export VAULT_DEV_LISTEN_ADDRESS="${VAULT_DEV_LISTEN_ADDRESS:-0.0.0.0:8200}"
	set -- vault server -config=/vault/config -config=/openbao/config "$@"
	;;
'' | -*) set -- vault "$@" ;;
*) if grove __complete '' 2>/dev/null | cut -f1 | grep -qxF -- "$1"; then set -- vault "$@"; fi ;;
esac

# own_volumes gives mounted folders to the user vault, unless they hold the data of another server.
own_volumes() {
	for folder in /vault/config /vault/file /vault/logs /openbao/config /openbao/file /openbao/logs; do
		[ -d "$folder" ] && [ "$(stat -c %U "$folder")" != vault ] || continue
		[ -z "$(find "$folder" -maxdepth 3 -name vault.db -o -path '*/core/_keyring' 2>/dev/null)" ] || continue
		chown -Rh vault:vault "$folder" 2>/dev/null || echo "Cannot change the owner of $folder to vault (100)." >&2
	done
}

# tini passes signals on and collects orphaned processes.
set -- tini -s -g -- "$@"

case $(id -u):$5 in
0:vault | 0:bao | 0:grove)
	[ -n "${SKIP_CHOWN:-}" ] || own_volumes
	if [ -n "${BAO_SKIP_DROP_ROOT:-}${VAULT_SKIP_DROP_ROOT:-}" ]; then
		:
	elif su vault -c : 2>/dev/null; then
		exec su vault -- -c 'exec "$@"' sh "$@"
	else
		echo 'Without the capabilities SETUID and SETGID, Grove stays root. Start the container as the user vault.' >&2
	fi
	;;
esac
exec "$@"
