package process

import "strings"

// NamespacePath returns the one spelling of a namespace that a flag, a variable, a file or a header names.
// It has no outer slashes, and is "" for the root namespace.
func NamespacePath(text string) string {
	if path := strings.Trim(strings.TrimSpace(text), "/ "); path != "root" {
		return path
	}
	return ""
}
