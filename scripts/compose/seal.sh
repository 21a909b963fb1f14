# Gives a new cluster of the project a static seal, so that its nodes start without an operator. The key lies
# in a volume of its own: it is in no copy of a data volume, and survives the loss of .env or of the checkout.
# Source this file after scripts/compose/project.sh and scripts/compose/nodes.sh.
# shellcheck shell=bash

seal_file=/etc/grove-seal/seal.hcl

# has_own_setup reports whether an override brings a seal or a whole configuration, or keeps the data where
# read_volumes cannot see a cluster.
has_own_setup() {
	# These patterns match the lines of docker-compose.yml itself. Compose 1 and 2 print mounts in different forms.
	local usual_mount='- grove[1-6]:/data|source: grove[1-6] target: /data'
	local usual_volume_name="name: ${project}_grove[1-6]"
	# These patterns match what an override adds.
	local seal_variable='_SEAL_TYPE:'
	local seal_or_config_mount='/etc/grove(/seal[^/ ]*)?[: ]'
	local data_mount='(:|target: )/data[: ]'
	local foreign_volume='grove[1-6]: (external|name):'

	local one_line rest
	one_line=$("${compose[@]}" config 2>/dev/null | tr -s ' \n' ' ') || true # "up" reports an invalid file
	rest=$(sed -E "s#$usual_mount|$usual_volume_name#-#g" <<<"$one_line")
	[[ $rest =~ $seal_variable|$seal_or_config_mount|$data_mount|$foreign_volume ]]
}

# generate_seal CONTAINER writes a seal with a new key to the volume that the container mounts.
generate_seal() (
	folder=$(mktemp -d)
	trap 'rm -rf "$folder"' EXIT
	printf 'seal "static" {\n  current_key_id = "%s"\n  current_key    = "%s"\n}\n' \
		"$(random_hex 4)" "$(random_hex 32)" >"$folder/seal.hcl"
	chmod 644 "$folder/seal.hcl" # root owns it in the volume
	docker cp "$folder/seal.hcl" "$1:$seal_file" >/dev/null
)

# prepare_seal changes nothing if a node has data, and never replaces a key.
prepare_seal() {
	local present reader=${project}_reader volume=${project}_seal
	read_volumes
	if [ -n "$with_data" ] || has_own_setup; then return; fi
	has_volume "$volume" ||
		docker volume create --label "$label.project=$project" --label "$label.volume=seal" "$volume" >/dev/null
	docker rm -fv "$reader" >/dev/null 2>&1 || true
	docker create --name "$reader" --network none -v "$volume:${seal_file%/*}" "$image" >/dev/null
	present=$(docker cp "$reader:$seal_file" - 2>&1 | tr -d '\0') # a tar archive, or an error
	[[ $present == seal.hcl* ]] || fail "Cannot read the volume $volume: $present"
	if [[ $present != *'seal "'* ]]; then
		generate_seal "$reader"
		# Running nodes have started without the seal. They have no data, and read it only at a start.
		docker ps -q -f "label=$label.project=$project" -f "volume=$volume" | while read -r id; do
			docker restart "$id" >/dev/null
		done
	fi
	docker rm -fv "$reader" >/dev/null
	echo "The key in the volume $volume seals the data. Without it, no node starts. Keep a copy on"
	echo "another machine, apart from the backups. Once the nodes run, this command copies it:"
	echo "  mkdir -m 700 ../grove-seal && docker cp \"\$(${compose[*]} ps -q grove1):$seal_file\" ../grove-seal"
}
