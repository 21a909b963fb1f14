# Asks and changes the nodes of the project that scripts/compose/project.sh has found. The command line runs in
# their containers, so no address, token, proxy or port of this machine can lead it to another server.
# shellcheck shell=bash

# grove N ARGUMENT... runs the command line in a node's container, with GROVE_TOKEN if the caller sets it. Docker
# may have given the container a proxy.
grove() { docker exec -e GROVE_TOKEN -e 'NO_PROXY=*' "$(container "$1")" /grove "${@:2}"; }

# field NAME TABLE prints a value of a table that the command line has printed.
field() { sed -n "s/^$1  *//p" <<<"$2"; }

# read_volumes sets with_data to the nodes whose volumes have the data of a cluster, and had_tls if one of the first
# three has served TLS at its last start. The image has no shell, so Docker copies the files out of a container.
read_volumes() {
	local n identity reader=${project}_reader mounts=()
	with_data='' had_tls=''
	for n in 1 2 3 4 5 6; do
		if has_volume "${project}_grove$n"; then mounts+=(-v "${project}_grove$n:/grove$n:ro"); fi
	done
	[ ${#mounts[@]} -gt 0 ] || return 0
	docker rm -fv "$reader" >/dev/null 2>&1 || true
	docker create --name "$reader" --network none "${mounts[@]}" "$image" >/dev/null
	for n in 1 2 3 4 5 6; do
		identity=$(docker cp "$reader:/grove$n/grove.json" - 2>&1 | tr -d '\0') # a tar archive, or an error
		[[ $identity =~ ^grove\.json|No\ such\ container:path|Could\ not\ find ]] || fail "Cannot read grove$n: $identity"
		[[ $identity =~ \"cluster_id\":\ *\"[^\"] ]] || continue
		with_data+=" $n"
		if [[ $n -le 3 && $identity =~ \"api_address\":\ *\"https ]]; then had_tls=yes; fi
	done
	docker rm -fv "$reader" >/dev/null
}

has_data() { [[ $with_data == *$1* ]]; }

# await COMMAND... repeats a command until it succeeds. The command sets problem if it fails.
await() {
	local start=$SECONDS told=
	until "$@"; do
		[ $((SECONDS - start)) -lt 180 ] || fail "After three minutes, $problem. \"${compose[*]} logs\" says more," \
			"and docs/compose.md has the runbooks."
		if [ -z "$told" ] && [ $((SECONDS - start)) -ge 30 ]; then echo "Still waiting: $problem." && told=yes; fi
		sleep 1
	done
}

# ask N sets state to what a node knows about its cluster.
ask() {
	state=$(grove "$1" read sys/grove/cluster 2>&1) && return
	problem="grove$1 does not answer: $state"
	return 1
}

# has_started N is ask, but a node with data must also have opened it.
has_started() {
	ask "$1" || return
	problem="grove$1 has not opened its data: $(field unhealthy_reason "$state")"
	! has_data "$1" || [ "$(field initialized "$state")" = true ]
}

# check_quorum ends the script if most voters in state have lost their data, because waiting cannot help then.
check_quorum() {
	local n voters=0 left=0 with_data had_tls
	read_volumes # again, because nodes may have rejoined since the start
	for n in $(field voters "$state" | grep -oE 'grove[1-5]' | tr -d 'a-z'); do
		voters=$((voters + 1))
		if has_data "$n"; then left=$((left + 1)); fi
	done
	[ $((2 * left)) -gt "$voters" ] || [ "$voters" = 0 ] ||
		fail "Only $left of $voters voters have their data. Follow \"A lost quorum\" in docs/compose.md."
}

# serve N... reports whether the nodes vote and serve, and agree on their cluster, its leader and its members.
# grove6, the node of the region, need not vote. It sets voters and members.
serve() {
	local n view first=
	for n; do
		ask "$n" || return
		voters=$(field voters "$state") members=$voters$(field non_voters "$state")
		view="the cluster $(field cluster_id "$state"), the leader $(field leader_id "$state") and the voters $voters"
		problem=
		[ "${first:=$view}" = "$view" ] || problem="grove$1 has $first, but grove$n has $view"
		[[ $voters == *grove$n* || $n = 6 ]] || problem="grove$n is no voter"
		[[ $members == *grove$n* ]] || problem="grove$n is no member"
		[ "$(field leader_id "$state")" != n/a ] || problem="grove$n knows no leader"
		[ -z "$(field unhealthy_cause "$state")" ] || problem="grove$n does not serve: $(field unhealthy_reason "$state")"
		[ -z "$problem" ] || return
	done
}

lacks_leader() { [ "$(field leader_id "$state")" = n/a ]; }

# serve_with_quorum N... is serve, and repeats check_quorum while it fails. A node names a lost leader for a moment.
serve_with_quorum() {
	serve "$@" && return
	local n state problem # the caller reports those of serve
	for n; do
		if has_data "$n" && ask "$n" && lacks_leader; then
			check_quorum
			break
		fi
	done
	return 1
}

# are_the_cluster N... reports whether the nodes serve, and are the only voters.
are_the_cluster() {
	local names
	printf -v names ' grove%s' "$@"
	serve "$@" || return
	problem="the voters are $voters, and not only$names"
	[ "$voters" = "[${names# }]" ]
}

# set_aside_if_removed N lets a node that has data, and is no member, join anew at its next start.
set_aside_if_removed() {
	has_data "$1" && [[ $members != *grove$1* ]] || return 0
	"${compose[@]}" stop "grove$1"
	"${compose[@]}" run --rm -T "grove$1" operator raft set-aside -config=/etc/grove
	with_data=${with_data/$1/}
}

# remove_member N removes a node from the cluster with a root token of its own, unless it is no member.
remove_member() {
	local token
	serve 1 2 3 || return
	[[ $members == *grove$1* ]] || return 0
	problem="no root token can be generated. Run \"grove operator raft remove-peer grove$1\", and repeat this command"
	token=$(grove 1 operator generate-root -config=/etc/grove -ttl=5m -field=token) || return
	GROVE_TOKEN=$token grove 1 operator raft remove-peer "grove$1" || true
	GROVE_TOKEN=$token grove 1 token revoke -self >/dev/null || true
	problem="grove$1 is still a member"
	return 1 # the next call checks the outcome
}
