package livelog

import (
	"io"
	"strings"
	"testing"
)

func TestPasswordsInURLsAreMasked(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`error="http://amy:p@ss@host:8200 is down"`: `error="http://amy:(password)@host:8200 is down"`,
		`http://host:8200/a@b by amy@example.com`:   `http://host:8200/a@b by amy@example.com`,
		`Get \"http://host/?token=a&b=c\": down?`:   `Get \"http://host/?(query)\": down?`,
	} {
		var got strings.Builder
		if n, err := io.WriteString(tokenlessWriter{&got}, line); n != len(line) || err != nil || got.String() != want {
			t.Errorf("got %s (%d bytes, %v), want %s", &got, n, err, want)
		}
	}
}
