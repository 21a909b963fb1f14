package core_test

import (
	"bytes"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// TestInheritanceBytes fixes the keys of the inheritance, which snapshots and clients hold.
func TestInheritanceBytes(t *testing.T) {
	in := &token.Inherited{DisplayName: "n", Meta: map[string]string{"k": "v"}}
	const value = "\xa2\x01\x61n\x02\xa1\x61k\x61v"
	for _, c := range []struct {
		token any
		want  string
	}{
		{token.Record{Settled: true, Inherited: in}, "\x16\xf5\x17" + value},
		{core.BatchToken{Settled: true, Inherited: in}, "\x0c\xf5\x0d" + value},
	} {
		if got, err := core.EncMode.Marshal(c.token); err != nil || !bytes.HasSuffix(got, []byte(c.want)) {
			t.Errorf("%T is encoded as %x (%v), want the end %x", c.token, got, err, c.want)
		}
	}
}
