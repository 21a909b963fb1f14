# The one build configuration of the scripts: static, without machine paths and without debug
# information. All scripts share it, so the libraries are compiled once. Source this file.
export CGO_ENABLED=0
case $(go env GOFLAGS) in
*-dwarf=false*) ;; # a calling script has set the flags
*) GOFLAGS="-trimpath -gcflags=all=-dwarf=false -ldflags=-w $(go env GOFLAGS)" && export GOFLAGS ;;
esac

# These flags save a third of the compiler's time, for programs whose speed does not matter: tools, earlier
# releases, and tests with the race detector. The standard library keeps its flags, so it is compiled once.
no_inlining=("-gcflags=all=-dwarf=false -l" -gcflags=std=-dwarf=false)

# goflags FLAG... prints GOFLAGS with further flags, for programs that run the go command themselves.
goflags() { printf '%s' "$(go env GOFLAGS)" && printf " '%s'" "$@"; }

# goflags_for_dependent prints GOFLAGS for a build that has Grove as a module with a version. Such a build
# compiles Grove's packages again, here without inlining, and takes the libraries from the build cache.
goflags_for_dependent() { goflags "-gcflags=github.com/tokengrove/grove/...=-dwarf=false -l"; }

# goflags_for_rest FOLDER PACKAGE... prints GOFLAGS for another module. Its libraries that the build cache has
# keep their flags, and all others are compiled without inlining.
goflags_for_rest() {
	local flags
	mapfile -t flags < <(go list -C "$1" -buildvcs=false -deps \
		-f '{{if and .Stale (not .Standard)}}-gcflags={{.ImportPath}}=-dwarf=false -l{{end}}' "${@:2}")
	goflags "${flags[@]:--buildvcs=false}"
}
