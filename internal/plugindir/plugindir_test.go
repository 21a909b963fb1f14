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
		dir, path             string
		setting, folder, file bool // whether the check refuses
	}{
		{"plugins", "plugins", true, true, false},
		{"plugins", "plugins//", true, true, false},
		{"plugins", "plugins/a", true, false, true},
		{"plugins", "plugins/sub/a", true, false, false},
		{"plugins", "plugins/missing/a", true, false, false},
		{"plugins", "missing/../plugins/a", true, false, true},
		{"plugins", "link", true, true, false},
		{"plugins", "link/a", true, false, true},
		{"plugins", "dangling", true, false, true},
		{"plugins", "deep/../a", true, false, true},
		{"link", "plugins/a", true, false, true},
		{"missing", "missing", true, true, false},
		{"missing", "missing/a", true, false, true},
		{"plugins", "plugins2/a", false, false, false},
		{"plugins", "plugins/out/a", false, false, false},
		{"plugins", "plugins/../a", false, false, false},
		{"plugins", "loop/a", false, false, false},
	} {
		d, path := Dir(root+"/"+c.dir), root+"/"+c.path
		got := [3]bool{d.CheckSetting(t.Context(), path) != nil, d.CheckFolder(path) != nil, d.CheckFile(path) != nil}
		if want := [3]bool{c.setting, c.folder, c.file}; got != want {
			t.Errorf("%s with the directory %s: got the refusals %v, want %v", c.path, c.dir, got, want)
		}
	}
	t.Chdir(root)
	if Dir(root+"/plugins").CheckFile("link/a") == nil || Dir("").CheckFile("a") != nil {
		t.Error("want a relative path refused, and nothing refused without a directory")
	}
}
