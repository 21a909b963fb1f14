# Lets .ci/run leave out a stage whose own files are unchanged since it last passed on this machine. Source this file
# after declaring own_files, which maps the name of each such stage to its files and folders.
# shellcheck shell=bash
passed_stages=${XDG_CACHE_HOME:-$HOME/.cache}/grove/passed-stages

# fingerprint NAME prints a hash of the stage's commands, its own files and the version of Go. It fails for a stage
# that always runs, and while one of the files has uncommitted changes, which a stage that clones would not test.
fingerprint() {
	local files
	read -ra files <<<"${own_files[$1]:-}"
	[ ${#files[@]} -gt 0 ] || return 1
	[ -z "$(git status --porcelain -- "${files[@]}")" ] || return 1
	git ls-files --error-unmatch -- "${files[@]}" >/dev/null || return 1
	{ declare -f "stage_$1" && go version && git ls-files --stage -- "${files[@]}"; } | sha256sum
}

# passed_unchanged NAME succeeds if the stage's last run has passed with the files of today.
passed_unchanged() {
	local now
	now=$(fingerprint "$1") || return 1
	[ "$now" = "$(cat "$passed_stages/$1" 2>/dev/null)" ]
}

forget_pass() { rm -f "$passed_stages/$1"; }

# remember_pass NAME FINGERPRINT LOG notes a pass, unless the stage has said loudly that it left something out.
remember_pass() {
	[ -n "$2" ] || return 0
	if grep -q '!!! ' "$3"; then return 0; fi
	mkdir -p "$passed_stages"
	echo "$2" >"$passed_stages/$1"
}
