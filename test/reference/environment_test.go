package reference

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// section is a part of environment.yaml or options.yaml.
type section struct {
	Title string `yaml:"title"`
	Intro string `yaml:"intro"`
	// Entries maps names to their texts, in the order of the page.
	Entries yaml.Node `yaml:"entries"`
	// Ignored maps some of the options without an effect to further sentences.
	Ignored map[string]string `yaml:"ignored"`
	// Prefix precedes the names of variables. Foreign is true if a library reads them.
	Prefix  string `yaml:"prefix"`
	Foreign bool   `yaml:"foreign"`
}

func (s *section) entries(yield func(name, text string) bool) {
	for pair := range slices.Chunk(s.Entries.Content, 2) {
		if !yield(pair[0].Value, pair[1].Value) {
			return
		}
	}
}

// readSections starts a page with the title, summary and introduction of a YAML file, and returns
// the file's sections.
func readSections(t *testing.T, name, file string) (*page, []section) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var source struct {
		Title, Summary, Intro string
		Sections              []section
	}
	d := yaml.NewDecoder(f)
	d.KnownFields(true)
	if err := d.Decode(&source); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	p := newPage(name, source.Title, source.Summary)
	p.block(source.Intro)
	return p, source.Sections
}

func environmentPage(t *testing.T) *page {
	p, sections := readSections(t, "environment", "environment.yaml")
	read, documented := variablesInSource(t), slices.Clone(internalVariables)
	for _, s := range sections {
		var rows [][]string
		for name, text := range s.entries {
			if documented = append(documented, name); !s.Foreign && !slices.Contains(read, name) {
				t.Errorf("environment.yaml describes %s, which cmd/grove does not read", name)
			}
			rows = append(rows, []string{code(s.Prefix + name), text})
		}
		p.heading(2, s.Title)
		p.paragraph(s.Intro)
		p.table([]string{"variable", "meaning"}, rows)
	}
	for _, name := range read {
		if !slices.Contains(documented, name) {
			t.Errorf("cmd/grove reads the variable %s: describe it in environment.yaml", name)
		}
	}
	return p
}

// internalVariables are set only by Grove itself, or read only by builds for tests.
var internalVariables = []string{"GROVE_STARTED_AGAIN", "GROVE_TEST_CLOCK_OFFSET_FILE"}

// variableName matches the name of a variable in a call that reads it, and every other string
// literal that has the form of one.
var variableName = regexp.MustCompile(`(?:Setting\([^,()]*, |Getenv\(|prefix \+ )"([A-Z]+)"[);]|"((?:K8S|[A-Z]+)(?:_[A-Z]+)+)"`)

// variablesInSource returns the names of the variables that cmd/grove reads, without their prefix.
func variablesInSource(t *testing.T) (names []string) {
	err := filepath.WalkDir(repository+"/cmd/grove", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range variableName.FindAllStringSubmatch(string(text), -1) {
			names = append(names, m[1]+m[2])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
