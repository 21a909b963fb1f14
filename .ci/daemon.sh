# Gives .ci/run a Docker daemon that works. Source this file after setting tmp to a folder.
# shellcheck shell=bash
docker_pid=

# docker_builds builds an empty image. A daemon that has lost its data directory still answers "docker info".
docker_builds() {
	local image
	image=$(printf 'FROM scratch\nLABEL grove.ci=%s\n' "$$" | timeout 60 docker build -q - 2>"$tmp/docker-build.log") || return
	docker image rm "$image" >/dev/null || true
}

# start_docker starts a daemon with its own socket and data unless the machine has one that works. In a
# container without rights there can be none: then what needs it is skipped, loudly.
start_docker() {
	local end
	if [ -n "$docker_pid" ] || docker_builds; then return; fi
	echo "=== starting a Docker daemon, because: $(tail -n 1 "$tmp/docker-build.log")"
	export DOCKER_HOST=unix://$tmp/docker.sock
	# The machine's settings, such as the storage driver, still apply. dockerd refuses flags that repeat them.
	{ cat /etc/docker/daemon.json 2>/dev/null || echo '{}'; } | jq --arg dir "$tmp" \
		'. + {"data-root": "\($dir)/docker", "exec-root": "\($dir)/docker-run", pidfile: "\($dir)/docker.pid", hosts: [env.DOCKER_HOST]}' \
		>"$tmp/docker.json" || true
	dockerd --config-file "$tmp/docker.json" >"$tmp/docker.log" 2>&1 &
	docker_pid=$!
	for ((end = SECONDS + 90; SECONDS < end; )); do
		if docker info >/dev/null 2>&1; then return; fi
		kill -0 "$docker_pid" 2>/dev/null || break
		sleep 0.2
	done
	tail -n 5 "$tmp/docker.log" >&2
	loud "NO DOCKER DAEMON: containers are NOT tested"
}

# stop_docker stops the daemon that start_docker has started.
stop_docker() {
	[ -n "$docker_pid" ] || return 0
	kill "$docker_pid" 2>/dev/null || true
	wait "$docker_pid" 2>/dev/null || true
}
