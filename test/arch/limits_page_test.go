package arch

import (
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// limitRow matches a row of docs/limits.md. It has the number and unit of the value, the reason, and the package and
// name of the constant.
var limitRow = regexp.MustCompile("^\\|[^|]+\\| ([0-9,.]+) ?([A-Za-z]*)[^|]*\\|[^|]+\\| (\\w+)[^|]*\\| `([\\w/]+)\\.(\\w+)` \\|$")

// limitUnits has the factors of the units. Any other word names what is counted.
var limitUnits = map[string]time.Duration{
	"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40, "PiB": 1 << 50,
	"ms": time.Millisecond, "s": time.Second, "minute": time.Minute, "minutes": time.Minute,
	"hour": time.Hour, "hours": time.Hour, "days": 24 * time.Hour, "years": 365 * 24 * time.Hour,
}

// statedLimit is the value that the page gives a constant.
type statedLimit struct {
	name  string
	value float64
}

func TestThePageOfLimitsHasTheValuesOfTheCode(t *testing.T) {
	stated := readLimits(t)
	var patterns []string
	for _, dir := range slices.Sorted(maps.Keys(stated)) {
		patterns = append(patterns, "./"+dir)
	}
	imports := importerOf(t, patterns...)
	for dir, files := range builtPackages(t, func(f *file) bool { return !f.isTest() && stated[f.dir()] != nil }) {
		scope := declarationsOf(t, imports, files)
		for _, limit := range stated[dir] {
			c, ok := scope.Lookup(limit.name).(*types.Const)
			if !ok {
				t.Errorf("%s has no constant %s", dir, limit.name)
			} else if got, _ := constant.Float64Val(c.Val()); got != limit.value {
				t.Errorf("%s.%s is %.0f, but docs/limits.md states %.0f", dir, limit.name, got, limit.value)
			}
		}
	}
}

// readLimits returns the rows of the page by the folders of their constants.
func readLimits(t *testing.T) map[string][]statedLimit {
	page, err := os.ReadFile(path.Join(root, "docs/limits.md"))
	if err != nil {
		t.Fatal(err)
	}
	stated := map[string][]statedLimit{}
	for line := range strings.SplitSeq(string(page), "\n") {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| bound |") {
			continue
		}
		row := limitRow.FindStringSubmatch(line)
		if row == nil || !slices.Contains([]string{"protocol", "Vault", "strangers", "cost"}, row[3]) {
			t.Errorf("want a bound, a value, an answer, a known reason and a constant, got %s", line)
			continue
		}
		number, err := strconv.ParseFloat(strings.ReplaceAll(row[1], ",", ""), 64)
		if err != nil {
			t.Fatal(err)
		}
		dir, name := row[4], row[5]
		if slices.ContainsFunc(stated[dir], func(l statedLimit) bool { return l.name == name }) {
			t.Errorf("%s.%s has two rows", dir, name)
		}
		stated[dir] = append(stated[dir], statedLimit{name, number * float64(max(1, limitUnits[row[2]]))})
	}
	if len(stated) == 0 {
		t.Fatal("docs/limits.md has no rows")
	}
	return stated
}

// declarationsOf returns the names of a package, including those that it does not export.
func declarationsOf(t *testing.T, imports types.Importer, files []*file) *types.Scope {
	var asts []*ast.File
	for _, f := range files {
		asts = append(asts, f.ast)
	}
	config := types.Config{Importer: imports, IgnoreFuncBodies: true}
	checked, err := config.Check(module+"/"+files[0].dir(), fset, asts, nil)
	if err != nil {
		t.Fatalf("checking types: %v", err)
	}
	return checked.Scope()
}
