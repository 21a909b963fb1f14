# The build settings of all scripts: static, without machine paths and without debug information. Scripts
# with equal settings share the compiled libraries. Source this file.
export CGO_ENABLED=0
case $(go env GOFLAGS) in
*-dwarf=false*) ;; # a calling script has set the flags
*) GOFLAGS="-trimpath -gcflags=all=-dwarf=false -ldflags=-w $(go env GOFLAGS)" && export GOFLAGS ;;
esac

# turn_inlining_off saves a quarter of the compiler's time, for checks that measure no speed. Scripts that
# they call inherit the setting. The standard library keeps its inlining, and so does package acl, whose tests
# count allocations.
#
# Do not exempt the standard library with the pattern "std": go test misses it for a package that only tests import,
# so each list of packages would compile Grove and its libraries anew. The patterns here select modules by their
# top-level domain instead. In "....com/...", the first three dots are a wildcard.
turn_inlining_off() {
	local domain
	GOFLAGS=$(go env GOFLAGS)
	[[ $GOFLAGS != *....com/...* ]] || return 0 # a calling script has set the flags
	for domain in com org io in; do GOFLAGS+=" '-gcflags=....$domain/...=-dwarf=false -l'"; done
	export GOFLAGS="$GOFLAGS -gcflags=github.com/tokengrove/grove/httpapi/acl=-dwarf=false"
}
