# Reads and writes .env, which tells Compose the project, the size and the files of this checkout's cluster.
# Source this file from the top of the repository. The scripts never run .env, because people edit it.
# shellcheck shell=bash

tls_file=scripts/compose/tls.yml

# settings prints .env without a byte order mark and carriage returns, and with a final newline. It splits
# off a key that release 0.7.0 has appended to an unfinished line.
settings() {
	[ -e .env ] || return 0
	LC_ALL=C awk 'NR == 1 { sub(/^\357\273\277/, "") } { sub(/\r$/, "") } 1' .env |
		sed -E $'s/^([A-Z0-9_]+=.*)(GROVE_CLUSTER_KEY=[0-9a-f]{64})$/\\1\\\n\\2/'
}

# assignment NAME prints the expression for the start of a line that sets NAME.
assignment() { echo "^[[:space:]]*(export +)?$1[[:space:]]*=[[:space:]]*"; }

# setting NAME prints the last value of NAME, without quotes and comment.
setting() {
	settings | sed -En "s/$(assignment "$1")//p" |
		sed -E "s/^'([^']*)'.*/\1/; t
			s/^\"([^\"]*)\".*/\1/; t
			s/[[:space:]]+(#.*)?$//" | tail -n 1
}

# save_setting NAME VALUE replaces a setting, or deletes it if VALUE is empty. Only the owner can read the file.
save_setting() {
	local file value=$2
	file=$(realpath .env 2>/dev/null || echo .env)
	[[ $value =~ ^[-A-Za-z0-9_./:,]*$ ]] || value="'$value'"
	(
		umask 077
		rm -f "$file.tmp"
		settings | sed -E "/$(assignment "$1")/d" >"$file.tmp"
		[ -z "$value" ] || echo "$1=$value" >>"$file.tmp"
		mv "$file.tmp" "$file"
	)
}

# without ITEM SEPARATOR LIST prints the list without the item, which may begin with "./".
without() { tr "$2" '\n' <<<"$3" | awk -v item="$1" '$0 != "" && $0 != item && $0 != "./" item' | paste -sd "$2" -; }

saved_profile() { [[ ,$(setting COMPOSE_PROFILES), == *,"$1",* ]]; }
saved_tls() { [[ $(setting COMPOSE_FILE) == *"$tls_file"* ]]; }

# save_profile NAME on|off keeps the other profiles.
save_profile() {
	local profiles
	profiles=$(without "$1" , "$(setting COMPOSE_PROFILES)")
	[ "$2" = off ] || profiles=${profiles:+$profiles,}$1
	save_setting COMPOSE_PROFILES "$profiles"
}

save_size() { if [ "$1" = 3 ]; then save_profile five off; else save_profile five on; fi; }

# save_tls FOLDER turns TLS on, or off if FOLDER is empty. It keeps the other files. Compose reads
# an override file by itself only while there is no list.
save_tls() {
	local files name override=
	files=$(without "$tls_file" : "$(setting COMPOSE_FILE)")
	for name in {compose,docker-compose}.override.{yaml,yml}; do # Compose takes the last of them that exists
		files=$(without "$name" : "$files")
		[ ! -e "$name" ] || override=$name
	done
	files=${files:-docker-compose.yml}${1:+:$tls_file}
	if [ "$files" = docker-compose.yml ]; then files=; else files=$files${override:+:$override}; fi
	[ -z "$1" ] || save_setting GROVE_TLS_DIR "$1"
	save_setting COMPOSE_FILE "$files"
	[ -n "$1" ] || save_setting GROVE_TLS_DIR ""
}
