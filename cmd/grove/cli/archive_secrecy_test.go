package cli

import (
	"io/fs"
	"os"
	"strings"
	"testing"
)

// The names are in the log of the first timeline, and in the base of the second.
func TestTheArchiveRevealsNoSecretAndNoName(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("secrets enable -path=hidden-mount kv-v2")
	l.run("kv put hidden-mount/hidden-folder/hidden-name hidden-field=hidden-value")
	l.writePolicy("hidden-policy", `path "hidden-mount/*" { capabilities = ["read"] }`)
	token := l.run("token create -field=token -policy=hidden-policy -display-name=hidden-holder -metadata=team=hidden-team")
	accessor := l.run("token lookup -field=accessor", token)
	l.run("operator archive restore -end")
	l.prints("operator archive drill -all-objects", `ok +true`)
	l.prints("kv get -field=hidden-field hidden-mount/hidden-folder/hidden-name", "hidden-value")

	folder, bases := os.DirFS(l.folder), 0
	err := fs.WalkDir(folder, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasPrefix(d.Name(), ".") {
			return err
		}
		if strings.HasPrefix(name, "base/") {
			bases++
		}
		content, err := fs.ReadFile(folder, name)
		for _, secret := range []string{"hidden-", token, accessor} {
			if strings.Contains(name+string(content), secret) {
				t.Errorf("%s contains %q", name, secret)
			}
		}
		return err
	})
	if err != nil || bases < 2 {
		t.Errorf("got %d bases and %v, want those of two timelines", bases, err)
	}
}
