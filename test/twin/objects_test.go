package twin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/policy"
)

// versioned is a secret outside of the folders. It has a history, and is never erased.
var versioned = fsm.SecretPath{Mount: secretMount.Path, UUID: secretMount.UUID, Name: "versioned"}

var writeVersion = action{"write version", func(m *fsm.Machine, s *subject) fsm.Command {
	secret, exists := m.Secrets().Table(versioned.UUID).Secret(versioned.Name)
	return &fsm.WriteSecret{
		Caller: as(m, rootHash), Path: versioned, Exists: exists,
		Sealed: []byte(s.fresh.Accessor), First: secret.Current + 1, Bindings: make([]byte, kv.BindingBytes),
	}
}}

func changeVersions(verb string, a kv.Action) action {
	return action{verb + " versions", func(m *fsm.Machine, s *subject) fsm.Command {
		c := &fsm.ChangeSecretVersions{Caller: as(m, rootHash), Path: versioned, Action: a}
		if s.flag {
			c.Versions = []uint64{1, uint64(1 + slices.Index(names, s.name))}
		}
		return c
	}}
}

var objectMistakes = []action{
	changeVersions("delete", kv.Delete), changeVersions("destroy", kv.Destroy),
	{"delete user", func(m *fsm.Machine, s *subject) fsm.Command {
		c := transaction(m, s.name)
		c.Writes = []fsm.Write{{Kind: fsm.WriteDelete, Key: "user"}}
		return c
	}},
	{"overwrite policy", func(_ *fsm.Machine, s *subject) fsm.Command {
		return &fsm.PutPolicy{Policy: policy.Policy{Name: policy.Default, Text: "# " + s.name}}
	}},
	{"disable secrets", func(*fsm.Machine, *subject) fsm.Command { return &fsm.DisableMount{Path: secretMount.Path} }},
}

// describeVersions adds the rest of what objectMistakes change.
func describeVersions(b *strings.Builder, m *fsm.Machine) {
	p, _ := m.Rules().Policy(policy.Default)
	fmt.Fprintf(b, "default policy %q; ", p.Text)
	m.Secrets().Table(versioned.UUID).Versions(versioned.Name, func(v kv.Version) bool {
		fmt.Fprintf(b, "version %d is %q, readable %v; ", v.Number, v.Sealed, v.Readable(m.Now(0)))
		return true
	})
}
