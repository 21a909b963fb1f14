# Sourced by the checks that run commands of the manual.
# shellcheck shell=bash

# blocks FILE HEADING prints the shell commands below the heading, up to the next one.
blocks() {
	awk -v heading="$2" '/^##/ && !inside { here = ($0 == heading) } /^```sh$/ { inside = 1; next } /^```$/ { inside = 0; next } here && inside' "$1"
}
