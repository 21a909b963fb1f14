package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"go.yaml.in/yaml/v3"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// sampleFile is a configuration or a policy that a release ships or shows.
type sampleFile struct {
	source string // the file of the release that holds the text
	text   string
}

var (
	hclBlock = regexp.MustCompile("(?ms)^```hcl\n(.*?)^```")
	// hclDocument matches a file that a guide writes without the variables of its shell.
	hclDocument = regexp.MustCompile(`(?ms)^cat > ?\S+\.hcl <<'EOF'\n(.*?)^EOF$`)
)

// findSampleFiles returns the HCL files of the release, those on its pages, and those that its chart writes.
func findSampleFiles(t *testing.T) []sampleFile {
	samples := renderChartConfigurations(t)
	for _, name := range releaseFiles(t) {
		switch path.Ext(name) {
		case ".hcl":
			samples = append(samples, sampleFile{name, e2etest.ReadManual(t, name)})
		case ".md":
			page := e2etest.ReadManual(t, name)
			for _, pattern := range []*regexp.Regexp{hclBlock, hclDocument} {
				for _, match := range pattern.FindAllStringSubmatch(page, -1) {
					samples = append(samples, sampleFile{name, match[1]})
				}
			}
		}
	}
	return samples
}

// releaseFiles returns the names of all files and folders of the release.
func releaseFiles(t *testing.T) (names []string) {
	err := fs.WalkDir(os.DirFS(e2etest.ReleaseFolder()), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

var chartConfiguration = regexp.MustCompile(`(?s)\{\{- define "grove.config" -\}\}(.*?)\{\{- end -\}\}`)

// renderChartConfigurations returns the chart's file with the default values, and with the other value of each
// condition. Helm would take minutes to compile, so a few functions stand in for it.
func renderChartConfigurations(t *testing.T) (samples []sampleFile) {
	const helpers = "scripts/helm/grove/templates/_helpers.tpl"
	definition := chartConfiguration.FindStringSubmatch(e2etest.ReadManual(t, helpers))
	if definition == nil {
		t.Fatalf("%s does not define grove.config", helpers)
	}
	for _, variant := range []struct{ scheme, changes string }{
		{"https", ""},
		{"http", "{tls: {enabled: false}, monitoring: {unauthenticated: true}, serviceRegistration: true}"},
	} {
		var values map[string]any
		for _, text := range []string{e2etest.ReadManual(t, "scripts/helm/grove/values.yaml"), variant.changes} {
			if err := yaml.Unmarshal([]byte(text), &values); err != nil {
				t.Fatal(err)
			}
		}
		included := map[string]string{"grove.scheme": variant.scheme, "grove.name": "grove", "grove.domain": "example"}
		parsed, err := template.New(helpers).Funcs(template.FuncMap{
			"include": func(name string, _ map[string]any) string { return included[name] },
			"quote":   func(s string) string { return fmt.Sprintf("%q", s) },
			"int":     func(n int) int { return n },
			"min":     func(a, b int) int { return min(a, b) },
			"until":   func(n int) int { return n },
		}).Parse(definition[1])
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := parsed.Execute(&text, map[string]any{"Values": values}); err != nil {
			t.Fatal(err)
		}
		samples = append(samples, sampleFile{helpers, text.String() + "\n"})
	}
	return samples
}
