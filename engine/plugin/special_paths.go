package plugin

import (
	"slices"
	"strings"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/protobuf/encoding/protowire"
)

// SpecialPaths lists the patterns of a backend's paths that need other treatment. A final * matches any
// rest, and a segment + matches any one segment.
type SpecialPaths struct {
	Root            []string // need sudo
	Unauthenticated []string // need no token
	Binary          []string // expect a body that is not JSON, which the protocol cannot carry
}

// NeedsSudo reports whether a path below the mount needs the capability sudo.
func (p SpecialPaths) NeedsSudo(path string) bool { return matchesAny(p.Root, path) }

// IsUnauthenticated reports whether a path below the mount needs no token.
func (p SpecialPaths) IsUnauthenticated(path string) bool { return matchesAny(p.Unauthenticated, path) }

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, path) })
}

func matches(pattern, path string) bool {
	pattern, isPrefix := strings.CutSuffix(pattern, "*")
	for {
		want, patternRest, patternGoesOn := strings.Cut(pattern, "/")
		got, pathRest, pathGoesOn := strings.Cut(path, "/")
		same := want == got || want == "+" && got != ""
		switch {
		case !patternGoesOn && isPrefix:
			return same || strings.HasPrefix(got, want)
		case !same || patternGoesOn != pathGoesOn:
			return false
		case !patternGoesOn:
			return true
		}
		pattern, path = patternRest, pathRest
	}
}

// binaryPathsField is the number of a field that only Vault's SDK has.
const binaryPathsField = 6

func specialPathsOf(in *pb.Paths) SpecialPaths {
	paths := SpecialPaths{Root: in.GetRoot(), Unauthenticated: in.GetUnauthenticated()}
	for unknown := in.ProtoReflect().GetUnknown(); len(unknown) > 0; {
		number, kind, length := protowire.ConsumeField(unknown) // the decoder has validated these bytes
		if number == binaryPathsField && kind == protowire.BytesType {
			pattern, _ := protowire.ConsumeString(unknown[protowire.SizeTag(number):])
			paths.Binary = append(paths.Binary, pattern)
		}
		if length < 0 {
			break
		}
		unknown = unknown[length:]
	}
	return paths
}
