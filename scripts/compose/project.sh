# Finds the Compose project of this checkout, and what Docker knows about its cluster. Source this file from
# the top of the repository.
#
# Compose names a project after its folder, so two checkouts could share one cluster. A new project therefore
# gets a random name. The label of an empty volume, PROJECT_checkout, names the folder that owns it, also
# while there are no containers, and after the loss of .env.
# shellcheck shell=bash
# shellcheck source=scripts/docker.sh
. scripts/docker.sh
# shellcheck source=scripts/compose/settings.sh
. scripts/compose/settings.sh

label=com.docker.compose
fail() { loud "$@" && exit 1; }
random_hex() { od -An -v -tx1 -N"$1" /dev/urandom | tr -d ' \n'; }

has_volume() { docker volume inspect "$1" >/dev/null 2>&1; }
has_cluster() { [ -n "$1" ] && docker volume ls -q | grep -xE "$1_grove[1-6]" >/dev/null; }

# owner PROJECT prints the folder to which a project belongs, if Docker knows it.
owner() {
	{
		docker volume inspect -f '{{index .Labels "grove.checkout"}}' "$1_checkout" 2>/dev/null ||
			docker ps -a -f "label=$label.project=$1" --format "{{.Label \"$label.project.working_dir\"}}"
	} | tail -n 1
}

# is_foreign PROJECT reports whether another folder owns it. A folder that is gone was moved, and owns nothing.
is_foreign() {
	local folder
	folder=$(owner "$1")
	[ -d "$folder" ] && [ ! "$folder" -ef . ]
}

# own_projects prints the projects that were started from this folder, except those of scripts/chaos.
own_projects() {
	docker volume ls -q -f "label=grove.checkout=$PWD" | sed 's/_checkout$//'
	docker ps -a -f "label=$label.project.working_dir=$PWD" \
		--format "{{.Label \"$label.project\"}} {{.Label \"grove.chaos\"}}" | awk 'NF == 1 { print $1 }'
}

# project_name TEXT prints the name that Compose makes of a text.
project_name() { LC_ALL=C tr '[:upper:]' '[:lower:]' <<<"$1" | LC_ALL=C tr -cd 'a-z0-9_-'; }

# find_project sets project. It sets guessed if only the folder's name suggests that project, as after scripts/down
# of release 0.7.0. It sets overruled to a COMPOSE_PROJECT_NAME of the environment that names another one.
find_project() {
	local saved named former name own
	[ ! -e .env ] || [ -r .env ] || fail "Cannot read .env: run this script as its owner."
	saved=$(project_name "$(setting COMPOSE_PROJECT_NAME)") named=$(project_name "${COMPOSE_PROJECT_NAME:-}")
	former=$(project_name "${PWD##*/}") own=$(own_projects) project='' guessed='' overruled=''
	for name in $saved $(grep -xF -e "$named" <<<"$own") $own; do
		if has_cluster "$name" && { [ "$name" = "$saved" ] || ! is_foreign "$name"; }; then project=$name && break; fi
	done
	project=${project:-${named:-$saved}}
	if [ -z "$project" ] && has_cluster "$former" && ! is_foreign "$former"; then
		[ -n "$(setting GROVE_CLUSTER_KEY)" ] || fail "No checkout claims the volumes of the project $former. If they are" \
			"yours, repeat this command with COMPOSE_PROJECT_NAME=$former. Any other name starts a new cluster."
		project=$former guessed=yes
	fi
	project=${project:-grove-$(random_hex 4)}
	! is_foreign "$project" || fail "The project $project belongs to $(owner "$project"). For a cluster" \
		"of this checkout, remove COMPOSE_PROJECT_NAME from .env and from the environment."
	[ "${named:-$project}" = "$project" ] || overruled=$named
}

# claim_project records that the project belongs to this checkout.
claim_project() {
	save_setting COMPOSE_PROJECT_NAME "$project"
	if [ "$(owner "$project")" != "$PWD" ]; then docker volume rm -f "${project}_checkout" >/dev/null; fi
	docker volume create --label "grove.checkout=$PWD" "${project}_checkout" >/dev/null
}

# container N prints the ID of a node's container, if it has one.
container() {
	docker ps -aq -f "label=$label.project=$project" -f "label=$label.service=grove$1" -f "label=$label.oneoff=False" |
		tail -n 1
}

# save_containers adds to .env what only the containers know, as after a start with Compose's own flags.
save_containers() {
	local n id port folder
	for n in 1 2 3 4 5 6; do
		id=$(container "$n")
		[ -n "$id" ] || continue
		IFS=: read -r port folder < <(docker inspect "$id" -f '{{$ports := index .HostConfig.PortBindings "8200/tcp"}}
			{{- if $ports}}{{if eq (len $ports) 1}}{{(index $ports 0).HostPort}}{{end}}{{end}}:{{range .Mounts}}{{if eq .Destination "/etc/grove/tls"}}{{.Source}}{{end}}{{end}}')
		# Of several ports, as from an override file, none can be told to be the setting.
		if [ -n "$port" ] && [ -z "$(setting "GROVE_PORT$n")" ] && [ "$port" != $((8190 + 10 * n)) ]; then
			save_setting "GROVE_PORT$n" "$port"
		fi
		if [ -n "$folder" ] && ! { saved_tls && [ -n "$(setting GROVE_TLS_DIR)" ]; }; then save_tls "$folder"; fi
		case $n in
		4 | 5) save_size 5 ;;
		6) save_profile region on ;;
		esac
	done
}

# ignore_environment leaves Compose with .env alone, because variables of the environment would override it.
ignore_environment() {
	local name
	for name in "${!COMPOSE_@}" "${!GROVE_@}"; do
		[ "$name" = COMPOSE_HTTP_TIMEOUT ] || unset "$name"
	done
}
