# Runs the stages of .ci/run: the functions stage_NAME, in the order of the array plan. Source this file.
# shellcheck shell=bash
# shellcheck source=scripts/docker.sh
. scripts/docker.sh
# shellcheck source=.ci/daemon.sh
. .ci/daemon.sh
# shellcheck source=.ci/unchanged.sh
. .ci/unchanged.sh

goal_seconds=1800  # a longer run says so, but a slow machine fails nothing
limit_seconds=5100 # for the whole run, so that it reports before the CI service ends it
stage_seconds=2400 # for a stage in the foreground, so that the others still run if it hangs
# A release runs "all" by hand. With empty caches, that alone may take longer than the limit.
[ "$*" != all ] || limit_seconds=$((2 * limit_seconds))
tmp=$(mktemp -d)
trap 'trap "" INT TERM HUP; stop_stages; stop_docker; rm -rf "$tmp"' EXIT
trap 'exit 130' INT TERM HUP

# run_stage NAME SECONDS runs a stage until its first failing command, and records its time and its result. The output
# goes through a file, because a process that outlives the stage would keep a pipe open.
run_stage() {
	local name=$1 start=$SECONDS left=$((limit_seconds - SECONDS)) result=ok pid files
	left=$((left < 1 ? 1 : left > $2 ? $2 : left))
	trap '' INT # after Ctrl-C, stop_stages ends the stage
	files=$(fingerprint "$name") || true
	forget_pass "$name"
	export -f "stage_$name"
	# With a trap, the shell outlives a signal until the stage has cleaned up.
	timeout --verbose -k 60 "$left" bash -euo pipefail -c "trap 'exit 130' TERM; stage_$name" >>"$tmp/$name.log" 2>&1 &
	pid=$!
	trap 'kill "$pid"; wait "$pid"; exit 130' TERM HUP
	wait "$pid" || result=FAILED
	[ "$result" = FAILED ] || remember_pass "$name" "$files" "$tmp/$name.log"
	times >"$tmp/$name.times" # its second line has the user and system time of the stage
	printf '%-11s %-6s from %4d s, for %4d s, with %4d s of CPU\n' "$name" "$result" "$start" "$((SECONDS - start))" \
		"$(awk -F '[ms ]+' 'END { printf "%d", 60 * ($1 + $3) + $2 + $4 }' "$tmp/$name.times")" >>"$tmp/results"
}

declare -A running=()

# start_stage NAME SECONDS
start_stage() {
	case $1 in e2e | long | install | containers | compose | chaos) start_docker ;; esac
	: >"$tmp/$1.log"
	run_stage "$@" &
	running[$1]=$!
}

# await_stage NAME prints the output of a stage until it ends.
await_stage() {
	echo "=== stage $1"
	tail -n +1 -f -s 0.2 --pid="${running[$1]}" "$tmp/$1.log" | sed -u '/^go: downloading /d' &
	wait "$!" "${running[$1]}"
	unset "running[$1]"
}

# run_row NAME... starts the stages that are not running yet, and waits for all but those whose name ends with "&".
run_row() {
	local name
	for name; do
		if [[ $name == *\& ]]; then
			start_stage "${name%&}" "$limit_seconds"
		elif [ -z "${running[$name]:-}" ]; then
			start_stage "$name" "$stage_seconds"
		fi
	done
	for name; do
		[[ $name == *\& ]] || await_stage "$name"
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
	failed=$(awk '$2 == "FAILED" { printf " %s", $1 }' "$tmp/results")
	for name in $failed; do
		echo "=== the end of stage $name"
		sed '/^go: downloading /d' "$tmp/$name.log" | tail -n 30
	done
	echo "=== the stages"
	cat "$tmp/results"
	if [ -n "$failed" ]; then
		loud "CI FAILED after $SECONDS s. Repeat the failed stages, in their ordinary form, with: .ci/run$failed"
		return 1
	fi
	[ "$SECONDS" -le "$goal_seconds" ] || loud "TOO LONG: $SECONDS s, want at most $goal_seconds s"
	echo "=== CI passed in $SECONDS s"
}

# leave_out NAME says why a stage does not run, now and in the report.
leave_out() {
	printf '%-11s left out: its files are unchanged since it passed on this machine; ".ci/run all" runs it\n' "$1" |
		tee -a "$tmp/results"
}

# run_plan [all | NAME...] runs the plan without the unchanged stages, the whole plan, or the named stages.
run_plan() {
	local name row rows=("${plan[@]}") due
	if [ "$*" != all ]; then
		for name; do
			declare -F "stage_$name" >/dev/null || { echo "unknown stage '$name'; want all, or some of:" $(compgen -A function stage_ | cut -c7-) >&2; exit 2; }
		done
		[ $# = 0 ] || rows=("$@")
	fi
	for row in "${rows[@]}"; do
		due=()
		for name in $row; do
			if [ $# = 0 ] && passed_unchanged "$name"; then leave_out "$name"; else due+=("$name"); fi
		done
		run_row "${due[@]}"
	done
	report
}
