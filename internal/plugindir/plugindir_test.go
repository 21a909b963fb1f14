package plugindir

import (
	"os"
	"testing"
)

func TestChecks(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"plugins/sub", "plugins2"} {
		if err := os.MkdirAll(root+"/"+dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{
		"link": "plugins", "deep": root + "/plugins/sub", "dangling": "link/new", "loop": "loop", "plugins/out": "../plugins2",
	} {
		if err := os.Symlink(target, root+"/"+link); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		dir, path string
		want      bool
	}{
		{"plugins", "plugins", true},
		{"plugins", "plugins//", true},
		{"plugins", "plugins/a", true},
		{"plugins", "plugins/sub/a", true},
		{"plugins", "plugins/missing/a", true},
		{"plugins", "missing/../plugins/a", true},
		{"plugins", "link", true},
		{"plugins", "link/a", true},
		{"plugins", "dangling", true},
		{"plugins", "deep/../a", true},
		{"link", "plugins/a", true},
		{"missing", "missing", true},
		{"missing", "missing/a", true},
		{"plugins", "plugins2/a", false},
		{"plugins", "plugins/out/a", false},
		{"plugins", "plugins/../a", false},
		{"plugins", "loop/a", false},
	} {
		d, path := Dir(root+"/"+c.dir), root+"/"+c.path
		if got, err := d.Contains(path), d.CheckSetting(t.Context(), path); got != c.want || (err != nil) != c.want {
			t.Errorf("%s with the directory %s: got %v and the refusal %v, want %v", c.path, c.dir, got, err, c.want)
		}
	}
	t.Chdir(root)
	if !Dir(root+"/plugins").Contains("link/a") || Dir("").Contains("a") {
		t.Error("want a relative path refused, and nothing refused without a directory")
	}
}
