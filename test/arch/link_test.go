package arch

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock     = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan      = regexp.MustCompile("`[^`\n]*`")
	markdownLink  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading       = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	notInAnAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// anchors returns the anchors that GitHub gives to the headings of a page. A repeated heading gets
// a number.
func anchors(page []byte) []string {
	var all []string
	seen := map[string]int{}
	for _, m := range heading.FindAllSubmatch(codeBlock.ReplaceAll(page, nil), -1) {
		anchor := strings.ReplaceAll(notInAnAnchor.ReplaceAllString(strings.ToLower(string(m[1])), ""), " ", "-")
		if n := seen[anchor]; n > 0 {
			all = append(all, fmt.Sprintf("%s-%d", anchor, n))
		} else {
			all = append(all, anchor)
		}
		seen[anchor]++
	}
	return all
}

// brokenLinks returns the relative links of Markdown pages whose file, folder or heading does not
// exist. files holds the content of each file by its path.
func brokenLinks(files map[string][]byte) []string {
	targets := map[string]bool{}
	var pages []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for at := name; at != "."; at = path.Dir(at) {
			targets[at] = true
		}
		if path.Ext(name) == ".md" {
			pages = append(pages, name)
			for _, anchor := range anchors(files[name]) {
				targets[name+"#"+anchor] = true
			}
		}
	}
	var broken []string
	for _, name := range pages {
		prose := codeSpan.ReplaceAll(codeBlock.ReplaceAll(files[name], nil), nil)
		for _, m := range markdownLink.FindAllSubmatch(prose, -1) {
			link := string(m[1])
			target := path.Join(path.Dir(name), link)
			if strings.HasPrefix(link, "#") {
				target = name + link
			}
			if hasScheme := strings.Contains(link, ":"); !hasScheme && !targets[target] {
				broken = append(broken, name+": "+link)
			}
		}
	}
	return broken
}

func TestLinksResolve(t *testing.T) {
	all, err := texts()
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range brokenLinks(all) {
		t.Errorf("%s: no such file or heading", link)
	}
}

func TestIndexNamesEveryPage(t *testing.T) {
	all, err := texts()
	if err != nil {
		t.Fatal(err)
	}
	index := string(all["docs/README.md"])
	for _, name := range slices.Sorted(maps.Keys(all)) {
		page, inManual := strings.CutPrefix(name, "docs/")
		isGuide := inManual && path.Ext(page) == ".md" && page != "README.md" && path.Dir(page) != "reference"
		if isGuide && !strings.Contains(index, "]("+page+")") {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	}
}

func TestLinksResolveCanFail(t *testing.T) {
	got := brokenLinks(map[string][]byte{
		"docs/a.md": []byte("# A caller's `ext_authz`\n## Twice\n## Twice\n```sh\n# Comment\n[in code](x.md)\n```\n" +
			"[ok](#twice-1) [ok](../README.md) `[in code](y.md)` [comment](#comment) [file](README.md)"),
		"README.md": []byte("[ok](docs/) [`ok`](docs/a.md#a-callers-ext_authz) [ok](https://example.com/#x)\n" +
			"[two\nlines](docs/a.md#twice-2) ![picture](a.png)"),
	})
	want := []string{"README.md: docs/a.md#twice-2", "README.md: a.png", "docs/a.md: #comment", "docs/a.md: README.md"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
