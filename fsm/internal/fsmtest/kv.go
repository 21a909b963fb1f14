package fsmtest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
)

func SecretAt(name string) kvstore.SecretPath {
	return kvstore.SecretPath{Mount: "secret/", UUID: "kv", Name: name}
}

// MountKV mounts secret/ unless it exists.
func (b *Fixture) MountKV() *Fixture {
	if _, ok := b.M.Mounts.Get("secret/"); !ok {
		b.ApplyEntry(&core.SetClusterVersion{Version: core.ClusterVersion}, &core.EnableMount{Mount: mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "kv", Accessor: "kv"}})
	}
	return b
}

// WriteSecret returns a write with the bindings of the next two versions. Each binding repeats the
// low byte of its version.
func (b *Fixture) WriteSecret(name string) *kvstore.WriteSecret {
	s, exists := kvstore.Of(b.M).Table("kv").Secret(name)
	c := &kvstore.WriteSecret{Caller: b.As(b.Root), Path: SecretAt(name), Sealed: make([]byte, 261), First: s.Current + 1, Exists: exists}
	for _, n := range CountFrom(c.First, 2) {
		c.Bindings = append(c.Bindings, bytes.Repeat([]byte{byte(n)}, kv.BindingBytes)...)
	}
	return c
}

func CountFrom(first uint64, n int) (numbers []uint64) {
	for i := range uint64(n) {
		numbers = append(numbers, first+i)
	}
	return numbers
}

func (b *Fixture) MoveSecrets(from, to string) *kvstore.CopySecrets {
	sum := kvstore.Of(b.M).Table("kv").Summarize(kv.Selection(from))
	return &kvstore.CopySecrets{Caller: b.As(b.Root), From: SecretAt(from), To: SecretAt(to), Content: sum.Content, Bindings: make([]byte, sum.Versions*kv.BindingBytes), Move: true}
}

func (b *Fixture) DeleteSecrets(folder string) *kvstore.DeleteSecrets {
	return &kvstore.DeleteSecrets{Caller: b.As(b.Root), Path: SecretAt(folder), Names: kvstore.Of(b.M).Table("kv").Summarize(kv.Selection(folder)).Names}
}

// FillSecrets adds the longest history, "long", and the largest folder that can be moved, "big/".
func (b *Fixture) FillSecrets() *Fixture {
	t := kv.Table{Config: kv.Settings{MaxVersions: kv.MaxVersions}}
	v := kv.Version{Created: b.At, Sealed: "sealed", Binding: strings.Repeat("b", kv.BindingBytes)}
	for range kv.MaxVersions {
		s, _ := t.Secret("long")
		t = t.AddVersion("long", s, &v)
	}
	v.Sealed = strings.Repeat("s", 320)
	for i := range kv.MaxSelectedRows / 2 {
		t = t.Replace(fmt.Sprint("big/", i), &v)
	}
	kvstore.Of(b.MountKV().M).SetTable("kv", t)
	return b
}

func (b *Fixture) WantSecrets(want ...string) {
	b.Helper()
	got := slices.Collect(func(yield func(string) bool) { kvstore.Of(b.M).Table("kv").ListRecursively("", "", yield) })
	if !slices.Equal(got, want) {
		b.Errorf("got the secrets %q, want %q", got, want)
	}
}
