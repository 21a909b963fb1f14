package catalog

import (
	"fmt"
	"slices"
	"strings"

	semver "github.com/hashicorp/go-version"
)

// ParseVersion returns the canonical form of a semantic version, as Vault does: "1.2" becomes "v1.2.0". The
// empty version stays empty.
func ParseVersion(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if len(text) > MaxNameBytes {
		return "", fmt.Errorf("a version may have %d bytes, and this one has %d", MaxNameBytes, len(text))
	}
	v, err := semver.NewSemver(text)
	if err != nil {
		return "", fmt.Errorf("version %q is not a valid semantic version: write it like v1.2.3", text)
	}
	return "v" + v.String(), nil
}

// IsBuiltinVersion reports whether a version, such as v1.2.3+builtin.vault, names an engine of the server.
func IsBuiltinVersion(version string) bool {
	_, metadata, _ := strings.Cut(version, "+")
	return slices.Contains(strings.Split(metadata, "."), "builtin")
}

// CompareVersions orders semantic versions by precedence, after the empty one.
func CompareVersions(a, b string) int {
	left, errLeft := semver.NewSemver(a)
	right, errRight := semver.NewSemver(b)
	if errLeft == nil && errRight == nil && !left.Equal(right) {
		return left.Compare(right)
	}
	return strings.Compare(a, b)
}
