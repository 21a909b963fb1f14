package diagnoseapi

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// grep returns the first group of each match in files of the repository.
func grep(t *testing.T, expression string, patterns ...string) (found []string) {
	t.Helper()
	re := regexp.MustCompile(expression)
	for _, pattern := range patterns {
		before := len(found)
		files, _ := filepath.Glob("../../../" + pattern)
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range re.FindAllStringSubmatch(string(text), -1) {
				found = append(found, match[1])
			}
		}
		if len(found) == before {
			t.Fatalf("got no match of %s in %s", expression, pattern)
		}
	}
	return found
}

// TestEachFindingIsProvoked compares the problems in the source with the texts that tests on real nodes wait for.
// A text counts if it is a part of the problem, or contains all its fixed parts.
func TestEachFindingIsProvoked(t *testing.T) {
	awaited := grep(t, `\.(?:mend|awaitFinding|wantFinding|hasFinding)\("([^"]+ [^"]+)"`,
		"test/e2e/diagnose*_test.go", "test/e2e/plugin_image_test.go", "test/e2e/seal/former_seal_test.go", "test/e2e/failure/disk_full_linux_test.go",
		"test/e2e/restored_copy_test.go", "cluster/*_test.go")
	problems := grep(t, `[Pp]roblem\b[\w., ]*(?::|=)[^"\n]*"(.+)"`,
		"internal/diagnosis/*_checks.go", "httpapi/internal/diagnoseapi/*_checks.go")
	variable := regexp.MustCompile(`%\w|"[^"]*"`)
	for _, problem := range problems {
		if !slices.ContainsFunc(awaited, func(text string) bool {
			missing := func(part string) bool { return !strings.Contains(text, strings.Trim(part, " .,:")) }
			return strings.Contains(problem, text) || !slices.ContainsFunc(variable.Split(problem, -1), missing)
		}) {
			t.Errorf("no test on real nodes waits for the finding %q", problem)
		}
	}
	for _, cause := range grep(t, `HealthCause = "(\w+)"`, "fsm/internal/feature/members/node_health.go") {
		if text := "cannot serve (" + cause + ")"; !slices.Contains(awaited, text) {
			t.Errorf("no test on real nodes waits for the finding %q", text)
		}
	}
}
