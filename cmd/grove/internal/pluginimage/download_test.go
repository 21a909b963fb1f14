package pluginimage

import (
	"strings"
	"testing"
)

func TestParseReference(t *testing.T) {
	t.Parallel()
	digest := "@sha256:" + strings.Repeat("ab", 32)
	for _, c := range []struct{ image, version, want string }{
		{"example.com/a/b", "v1.0.0", "example.com/a/b:v1.0.0 v1.0.0"},
		{"example.com:5000/ab", "1.0", "example.com:5000/ab:1.0 1.0"},
		{"example.com/ab", "v1.0.0" + digest, "example.com/ab:v1.0.0" + digest + " v1.0.0"},
		{"example.com/ab" + digest, "v1.0.0", "example.com/ab:v1.0.0" + digest + " v1.0.0"},
		{"example.com/ab:v1.0.0" + digest, "", "example.com/ab:v1.0.0" + digest + " v1.0.0"},
		{"example.com:5000/ab:stable", "v1.0.0", "example.com:5000/ab:stable v1.0.0"},
		{"example.com:5000/ab", "", "needs a version"},
		{"example.com/ab" + digest, "v1.0.0" + digest, "both name a digest"},
		{"example.com/ab@", "v1.0.0", "no valid reference"},
		{"example.com/ab@sha256:ab", "v1.0.0", "no valid reference"},
		{"https://example.com/ab", "v1.0.0", "no valid reference"},
		{"user:password@example.com/ab", "v1.0.0", "no valid reference"},
	} {
		reference, version, err := ParseReference(c.image, c.version)
		got := reference + " " + version
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "password") {
			t.Errorf("%s and %q: got %q, want %q", c.image, c.version, got, c.want)
		}
	}
}

func FuzzParseReference(f *testing.F) {
	f.Add("example.com:5000/ab:v1@sha256:"+strings.Repeat("ab", 32), "v2")
	f.Add("example.com/ab", "v1")
	f.Fuzz(func(t *testing.T, image, version string) {
		reference, plain, err := ParseReference(image, version)
		if err != nil {
			return
		}
		if again, _, err := ParseReference(reference, plain); again != reference {
			t.Errorf("%q and %q became %q, and then %q, %v; want it stable", image, version, reference, again, err)
		}
	})
}
