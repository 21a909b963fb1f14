package operator

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

const (
	noSeal      = ""          // a cluster key admits the nodes
	noSealBlock = "forgotten" // a mistake on a member that has a seal
	staticSeal  = "static"
	shamirSeal  = "shamir"
)

// key is a key of the static seal, or a cluster key.
type key struct{ id, hex string }

// keys are the secrets in a machine's configuration, and those that the operator has for it.
type keys struct {
	seal string
	// current is in the machine's key file, which is missing if hex is empty. The seal shamir does not use it.
	current   key
	previous  key
	joinToken string
	// unsealKeys are the unseal or recovery keys that the operator tries, newest first. Each is a whole set.
	unsealKeys []string
}

func (r *run) newKey() key {
	n := r.rng.Uint64()
	return key{id: fmt.Sprintf("key-%04x", n>>48), hex: strings.Repeat(fmt.Sprintf("%016x", n), 4)}
}

func (k keys) config(keyFile string) string {
	var text strings.Builder
	if k.joinToken != "" {
		fmt.Fprintf(&text, "join_token = %q\n", k.joinToken)
	}
	switch k.seal {
	case noSeal:
		fmt.Fprintf(&text, "seal \"shamir\" { disabled = true }\ncluster_key_file = %q", keyFile)
	case noSealBlock:
		fmt.Fprintf(&text, "cluster_key_file = %q", keyFile)
	case shamirSeal:
		text.WriteString(`seal "shamir" {}`)
	case staticSeal:
		fmt.Fprintf(&text, "seal \"static\" {\n  current_key_id = %q\n  current_key = %q\n", k.current.id, "file://"+keyFile)
		if k.previous != (key{}) {
			fmt.Fprintf(&text, "  previous_key_id = %q\n  previous_key = %q\n", k.previous.id, k.previous.hex)
		}
		text.WriteString("}")
	}
	return text.String()
}

func (m *machine) keyFile() string { return filepath.Join(filepath.Dir(m.Config()), "key") }

// writeKeyFile replaces the file atomically, because a running node reads it again.
func (r *run) writeKeyFile(m *machine) {
	if m.keys.current.hex == "" {
		r.must(os.RemoveAll(m.keyFile()))
		return
	}
	next := m.keyFile() + ".new"
	r.must(os.WriteFile(next, []byte(m.keys.current.hex+"\n"), 0o600))
	r.must(r.host.handOver(next))
	r.must(os.Rename(next, m.keyFile()))
}

// unsealAll sends the unseal keys to each process that has not accepted one yet. A process that does not listen, or
// has not found its cluster, gets them again at the next call.
func (r *run) unsealAll() {
	inParallel(filter(r.machines, func(m *machine) bool { return m.sealed && m.Running() }), func(m *machine) error {
		for _, key := range m.keys.unsealKeys {
			if m.sealed = m.unseal(key) != nil; !m.sealed {
				break
			}
		}
		return nil
	})
}

// unseal sends one key, and fails unless the node is unsealed afterwards.
func (m *machine) unseal(key string) error {
	response := m.addr.call(requestTimeout, http.MethodPut, "sys/unseal", "", map[string]any{"key": key})
	if response.Status != http.StatusOK || response.Body["sealed"] != false {
		return fmt.Errorf("%s answers an unseal key with %s", m, describe(response))
	}
	return nil
}

// texts returns the strings of a decoded JSON list.
func texts(list any) (all []string) {
	items, _ := list.([]any)
	for _, item := range items {
		all = append(all, fmt.Sprint(item))
	}
	return all
}
