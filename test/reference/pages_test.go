package reference

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apidoc"
)

var update = flag.Bool("update", false, "rewrite docs/reference and the recorded responses")

const (
	repository = "../.."
	folder     = repository + "/docs/reference"
	command    = "go test ./test/reference -update"
)

var describe = sync.OnceValues(func() (*apidoc.Catalog, error) {
	withLeases, leaseless := registry.SecretsEngines()
	return httpapi.Describe(httpapi.Engines{Methods: registry.Methods(), Secrets: withLeases, Leaseless: leaseless})
})

func catalog(t *testing.T) *apidoc.Catalog {
	t.Helper()
	c, err := describe()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestEveryRouteIsDocumented(t *testing.T) {
	for _, problem := range catalog(t).Problems {
		t.Error(problem)
	}
}

// TestReferenceIsCurrent runs the examples, and compares the pages with the generated ones.
func TestReferenceIsCurrent(t *testing.T) {
	c, responses := catalog(t), loadResponses(t)
	t.Run("examples", func(t *testing.T) { runExamples(t, c, responses) })
	responses.save(t, c)

	pages := []*page{commandsPage(t), environmentPage(t), configurationPage(t), metricsPage(t)}
	index := indexPage(c, pages)
	for _, p := range c.Pages {
		pages = append(pages, routesPage(c, p, responses))
	}
	stale, err := filepath.Glob(folder + "/*")
	if err != nil {
		t.Fatal(err)
	}
	generated := map[string]bool{}
	for _, p := range append(pages, index) {
		generated[filepath.Join(folder, p.name+".md")] = true
		checkFile(t, filepath.Join(folder, p.name+".md"), strings.TrimSpace(p.String())+"\n")
	}
	for _, file := range stale {
		if !generated[file] && (!*update || os.Remove(file) != nil) {
			t.Errorf("%s is not generated: run %s", file, command)
		}
	}
	for file := range generated {
		checkLinks(t, file)
	}
}

// checkFile compares a file with its wanted content, or rewrites it.
func checkFile(t *testing.T, file, want string) {
	t.Helper()
	if got, _ := os.ReadFile(file); string(got) == want {
		return
	}
	if !*update {
		t.Errorf("%s is out of date: run %s", filepath.Clean(file), command)
	} else if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
		t.Error(err)
	}
}

var (
	link    = regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// checkLinks checks that the links of a page lead to existing files and headings.
func checkLinks(t *testing.T, file string) {
	t.Helper()
	text, _ := os.ReadFile(file)
	anchors := map[string]bool{}
	for _, m := range link.FindAllStringSubmatch(string(text), -1) {
		target := file
		if m[1] != "" {
			target = filepath.Join(folder, m[1])
		}
		if !anchors[target+"#"] {
			content, err := os.ReadFile(target)
			anchors[target+"#"] = err == nil
			for _, h := range heading.FindAllStringSubmatch(string(content), -1) {
				anchors[target+"#"+anchor(h[1])] = true
			}
		}
		if !anchors[target+"#"+m[2]] {
			t.Errorf("%s: the link %s leads nowhere", filepath.Base(file), m[0][1:])
		}
	}
}

func indexPage(c *apidoc.Catalog, others []*page) *page {
	p := newPage("README", "Reference", "These pages describe every route, command, option and metric of Grove. "+
		"They are generated from the code, and a test runs the example of each route against a server.")
	p.paragraph("A running server describes itself too: `grove path-help PATH` explains one path, " +
		"and [`sys/internal/specs/openapi`](api.md#get-sysinternalspecsopenapi) returns an OpenAPI document.")
	sections := map[string][][]string{}
	for _, other := range others {
		sections["The program"] = append(sections["The program"], []string{fmt.Sprintf("[%s](%s.md)", other.title, other.name), other.summary})
	}
	for _, routes := range c.Pages {
		section := "The API"
		if routes.Mount != "" {
			section = "Login methods and secrets engines"
		}
		sections[section] = append(sections[section], []string{fmt.Sprintf("[%s](%s.md)", routes.Title, routes.Name), routes.Summary})
	}
	for _, section := range []string{"The program", "The API", "Login methods and secrets engines"} {
		p.heading(2, section)
		p.table([]string{"page", "content"}, sections[section])
	}
	return p
}
