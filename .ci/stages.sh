# Runs the stages of .ci/run: the functions stage_NAME, in the order of the array plan. Source this file.
# shellcheck shell=bash
# shellcheck source=scripts/docker.sh
. scripts/docker.sh
# shellcheck source=.ci/daemon.sh
. .ci/daemon.sh

goal_seconds=1500  # a longer run says so, but a slow machine fails nothing
limit_seconds=5100 # for the whole run
stage_seconds=2400 # for one stage, so that the others still run if it hangs
tmp=$(mktemp -d)
trap 'trap "" INT TERM HUP; stop_stages; stop_docker; rm -rf "$tmp"' EXIT
trap 'exit 130' INT TERM HUP

# run_stage NAME runs a stage until its first failing command, and records its time and its result. The output
# goes through a file, because a process that outlives the stage would keep a pipe open.
run_stage() {
	local name=$1 start=$SECONDS left=$((limit_seconds - SECONDS)) result=ok pid
	left=$((left < 1 ? 1 : left > stage_seconds ? stage_seconds : left))
	trap '' INT # after Ctrl-C, stop_stages ends the stage
	export -f "stage_$name"
	# With a trap, the shell outlives a signal until the stage has cleaned up.
	timeout --verbose -k 60 "$left" bash -euo pipefail -c "trap 'exit 130' TERM; stage_$name" >>"$tmp/$name.log" 2>&1 &
	pid=$!
	trap 'kill "$pid"; wait "$pid"; exit 130' TERM HUP
	wait "$pid" || result=FAILED
	times >"$tmp/$name.times" # its second line has the user and system time of the stage
	printf '%-11s %-6s from %4d s, for %4d s, with %4d s of CPU\n' "$name" "$result" "$start" "$((SECONDS - start))" \
		"$(awk -F '[ms ]+' 'END { printf "%d", 60 * ($1 + $3) + $2 + $4 }' "$tmp/$name.times")" >>"$tmp/results"
}

# run_row NAME... runs stages side by side, and prints their output one after the other.
declare -A running=()
run_row() {
	local name
	for name; do
		: >"$tmp/$name.log"
		run_stage "$name" &
		running[$name]=$!
	done
	for name; do
		echo "=== stage $name"
		tail -n +1 -f -s 0.2 --pid="${running[$name]}" "$tmp/$name.log" | sed -u '/^go: downloading /d' &
		wait "$!" "${running[$name]}"
		unset "running[$name]"
	done
}

stop_stages() {
	[ ${#running[@]} -gt 0 ] || return 0
	kill "${running[@]}" 2>/dev/null || true
	wait "${running[@]}" || true
}

# report repeats the last lines of each failed stage, because a viewer of the log may show only its end.
report() {
	local name failed
	failed=$(awk '$2 != "ok" { printf " %s", $1 }' "$tmp/results")
	for name in $failed; do
		echo "=== the end of stage $name"
		sed '/^go: downloading /d' "$tmp/$name.log" | tail -n 30
	done
	echo "=== the stages"
	cat "$tmp/results"
	if [ -n "$failed" ]; then
		loud "CI FAILED after $SECONDS s. Repeat the failed stages with: .ci/run$failed"
		return 1
	fi
	[ "$SECONDS" -le "$goal_seconds" ] || loud "TOO LONG: $SECONDS s, want at most $goal_seconds s"
	echo "=== CI passed in $SECONDS s"
}

# run_plan [NAME...] runs the named stages, or the whole plan.
run_plan() {
	local name row
	for name; do
		declare -F "stage_$name" >/dev/null || { echo "unknown stage '$name'; choose from ${plan[*]}" >&2; exit 2; }
	done
	[ $# -gt 0 ] || set -- "${plan[@]}"
	for row; do
		case $row in *e2e* | *long* | *install* | *readme* | *compose* | *chaos*) start_docker ;; esac
		# shellcheck disable=SC2086
		run_row $row
	done
	report
}
