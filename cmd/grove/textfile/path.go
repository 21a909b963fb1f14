package textfile

import "strings"

// UnexpandedPath returns an explanation if a path starts with something that only a shell expands,
// and "" otherwise.
func UnexpandedPath(path string) string {
	if !strings.HasPrefix(path, "~") && !strings.HasPrefix(path, "$") && !strings.Contains(path, "${") {
		return ""
	}
	return "Grove expands neither ~ nor variables in a path, and takes them as the name of a folder: " +
		"write the absolute path"
}
