package fsmtest

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

// LargestSecretsRecovery returns a command with as many secrets as fit, and at least one.
func (b *Fixture) LargestSecretsRecovery(valueBytes, versions int) *kvstore.RecoverSecrets {
	t := kv.Table{Config: kv.Settings{MaxVersions: kv.MaxVersions}}
	v := kv.Version{Created: b.At, Sealed: strings.Repeat("s", valueBytes), Binding: strings.Repeat("b", kv.BindingBytes)}
	for i := 0; ; i++ {
		name := fmt.Sprint(i / versions)
		s, _ := t.Secret(name)
		next := t.AddVersion(name, s, &v)
		if u := next.Usage(); recovery.RecoveredSize(u.Memory, u.Secrets+u.Versions) > recovery.MaxRecoveredBytes && i > 0 {
			break
		}
		t = next
	}
	bindings := make([]byte, t.Usage().Versions*kv.BindingBytes)
	return &kvstore.RecoverSecrets{
		Copy: kvstore.CopySecrets{Caller: b.As(b.Root), To: SecretAt("recovered/"), Bindings: bindings}, Rows: kvstore.RowsOfTable(t),
	}
}

// LargestMountRecovery returns a command with as many stored entries as fit.
func (b *Fixture) LargestMountRecovery(valueBytes int) *recovery.RecoverMount {
	mt := mount.Mount{Path: "recovered/", Type: "t", UUID: "recovered", Accessor: "recovered"}
	c := &recovery.RecoverMount{Enable: core.EnableMount{Caller: b.As(b.Root), Mount: mt}}
	for i := range recovery.MaxRecoveredBytes / recovery.RecoveredSize(4+valueBytes, 1) {
		c.Entries = append(c.Entries, core.StorageRow{Key: fmt.Sprintf("%04d", i), Value: make([]byte, valueBytes)})
	}
	return c
}
