// The tool of scripts/apidiff, in a module of its own: it needs a newer golang.org/x/exp than the
// product has.
module github.com/tokengrove/grove/scripts/tools

go 1.26.0

tool golang.org/x/exp/cmd/apidiff

require (
	golang.org/x/exp v0.0.0-20260112195511-716be5621a96 // indirect
	golang.org/x/mod v0.42.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/tools v0.52.0 // indirect
)
