package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
)

// secretModel holds the secrets of each KV mount by its UUID.
type secretModel struct {
	mounts map[string]*modelKV
	// selections maps the digests in commands to the text of the content that they stand for.
	selections map[kv.Digest]string
}

type modelKV struct {
	config  kv.Settings
	secrets map[string]modelSecret
}

type modelSecret struct {
	kv.Secret
	rows []kv.Version // the custom metadata, if there are any, and then the versions
}

func (s *secretModel) mount(uuid string) *modelKV {
	if s.mounts[uuid] == nil {
		s.mounts[uuid] = &modelKV{secrets: map[string]modelSecret{}}
	}
	return s.mounts[uuid]
}

// selected returns the sorted names of the secrets that a folder or a name selects.
func (k *modelKV) selected(selection string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(k.secrets)), func(name string) bool {
		return name != selection && !(isFolder(selection) && strings.HasPrefix(name, selection))
	})
}

func isFolder(selection string) bool { return selection == "" || strings.HasSuffix(selection, "/") }

// content returns the text of a selection: its names, and with history also its rows.
func (k *modelKV) content(selection string, history bool) (text string) {
	for _, name := range k.selected(selection) {
		if text += name + "\n"; history {
			text += fmt.Sprintf("%+v\n", k.secrets[name])
		}
	}
	return text
}

// readTable copies a table of the machine into the form of the model.
func readTable(t kv.Table) *modelKV {
	k := &modelKV{config: t.Config, secrets: map[string]modelSecret{}}
	t.ListRecursively("", "", func(name string) bool {
		var s modelSecret
		s.Secret, _ = t.Secret(name)
		if custom, ok := t.Version(name, kv.CustomMetadata); ok {
			s.rows = append(s.rows, custom)
		}
		s.rows = slices.AppendSeq(s.rows, func(yield func(kv.Version) bool) { t.Versions(name, yield) })
		k.secrets[name] = s
		return true
	})
	return k
}

// compareSecrets checks the secrets of all mounts against the model.
func (m *model) compareSecrets(machine *fsm.Machine) error {
	for path, uuid := range m.mounts.uuid {
		got, want := readTable(machine.Secrets().Table(uuid)), m.secrets.mount(uuid)
		if got.config != want.config || got.content("", true) != want.content("", true) {
			return fmt.Errorf("mount %s has %+v and\n%.3000s\nwant %+v and\n%.3000s",
				path, got.config, got.content("", true), want.config, want.content("", true))
		}
	}
	return nil
}

func (s *modelSecret) row(number uint64) (v kv.Version) {
	if i := slices.IndexFunc(s.rows, func(v kv.Version) bool { return v.Number == number }); i >= 0 {
		return s.rows[i]
	}
	return v
}

// secretsCurrent reports whether the state from which a KV command was built is unchanged. It is
// true for all other commands.
func (m *model) secretsCurrent(c fsm.Command) bool {
	mounted := func(p fsm.SecretPath) bool {
		return m.readsCurrent(&fsm.Transact{Caller: callerOf(c), Mount: p.Mount, UUID: p.UUID})
	}
	switch c := c.(type) {
	case *fsm.WriteSecret:
		s, exists := m.secrets.mount(c.Path.UUID).secrets[c.Path.Name]
		return mounted(c.Path) && exists == c.Exists && writeFits(c, &s, m.at)
	case *fsm.PutSecretMetadata:
		s, exists := m.secrets.mount(c.Path.UUID).secrets[c.Path.Name]
		return mounted(c.Path) && exists == c.Exists &&
			(c.Custom == nil || !c.Custom.IsPatch || string(c.Custom.Patched) == s.row(0).Binding)
	case *fsm.ChangeSecretVersions:
		return mounted(c.Path)
	case *fsm.ImportSecret:
		return mounted(c.Path)
	case *fsm.DeleteSecret:
		return mounted(c.Path)
	case *fsm.ConfigureSecrets:
		return mounted(c.Path)
	case *fsm.DeleteSecrets:
		return mounted(c.Path) &&
			m.secrets.selections[c.Names] == m.secrets.mount(c.Path.UUID).content(c.Path.Name, false)
	case *fsm.CopySecrets:
		return mounted(c.From) && mounted(c.To) &&
			m.secrets.selections[c.Content] == m.secrets.mount(c.From.UUID).content(c.From.Name, true)
	}
	return true
}

// extraUses returns the uses that a command takes besides the first.
func extraUses(c fsm.Command) uint32 {
	switch c := c.(type) {
	case *fsm.DeleteSecrets:
		return uint32(c.Extra)
	case *fsm.CopySecrets:
		return uint32(c.Extra)
	}
	return 0
}

// writeFits reports whether a write was built for the version that comes next, or fails its
// check-and-set anyway.
func writeFits(c *fsm.WriteSecret, s *modelSecret, at token.Instant) bool {
	if len(c.Patched) > 0 {
		v := s.row(s.Current)
		return v.Binding == string(c.Patched) && (v.Deletion == 0 || v.Deletion > at)
	}
	return c.CAS != 0 && uint64(c.CAS) != s.Current+1 ||
		c.First <= s.Current+1 && s.Current+1 < c.First+uint64(len(c.Bindings)/kv.BindingBytes)
}

// applySecrets applies a command made by secretCommand.
func (m *model) applySecrets(c fsm.Command) fsm.Code {
	if m.stage < raised {
		return fsm.Invalid
	}
	switch c := c.(type) {
	case *fsm.WriteSecret:
		return m.secrets.mount(c.Path.UUID).write(c, m.at)
	case *fsm.PutSecretMetadata:
		return m.secrets.mount(c.Path.UUID).putMetadata(c, m.at)
	case *fsm.ImportSecret:
		return m.secrets.mount(c.Path.UUID).importSecret(c, m.at)
	case *fsm.ChangeSecretVersions:
		m.secrets.mount(c.Path.UUID).changeVersions(c, m.at)
	case *fsm.DeleteSecret:
		delete(m.secrets.mount(c.Path.UUID).secrets, c.Path.Name)
	case *fsm.ConfigureSecrets:
		changeSettings(&m.secrets.mount(c.Path.UUID).config, c.Settings)
	case *fsm.DeleteSecrets:
		k := m.secrets.mount(c.Path.UUID)
		for _, name := range k.selected(c.Path.Name) {
			delete(k.secrets, name)
		}
	case *fsm.CopySecrets:
		return m.secrets.copy(c, m.at)
	}
	return 0
}

func changeSettings(s *kv.Settings, c kv.SettingsChange) {
	if c.MaxVersions != nil {
		s.MaxVersions = *c.MaxVersions
	}
	if c.DeleteAfter != nil {
		s.DeleteAfter = *c.DeleteAfter
	}
	if c.CASRequired != nil {
		s.CASRequired = *c.CASRequired
	}
}

// deletionTime returns the time at which a version of s is deleted if it is written at a time.
func (k *modelKV) deletionTime(s *modelSecret, at token.Instant) token.Instant {
	set := slices.DeleteFunc([]time.Duration{k.config.DeleteAfter, s.DeleteAfter}, func(d time.Duration) bool {
		return d == 0
	})
	if len(set) == 0 || k.config.DeleteAfter < 0 {
		return 0
	}
	return at.Add(slices.Min(set))
}

func (k *modelKV) write(c *fsm.WriteSecret, at token.Instant) fsm.Code {
	s := k.secrets[c.Path.Name]
	if isFolder(c.Path.Name) || c.CAS == 0 && (s.CASRequired || k.config.CASRequired) ||
		c.CAS != 0 && uint64(c.CAS) != s.Current+1 {
		return fsm.Invalid
	}
	s.Current, s.Created, s.Updated = s.Current+1, cmp.Or(s.Created, at), at
	s.rows = append(slices.Clone(s.rows), kv.Version{
		Number: s.Current, Created: at, Deletion: k.deletionTime(&s, at), Sealed: string(c.Sealed),
		Accessor: c.Accessor, Actor: c.Actor,
		Binding: string(c.Bindings[(s.Current-c.First)*kv.BindingBytes:][:kv.BindingBytes]),
	})
	if keep := uint64(cmp.Or(max(s.MaxVersions, k.config.MaxVersions), 10)); s.Current-s.Oldest >= keep {
		s.Oldest = s.Current - keep + 1
		s.rows = slices.DeleteFunc(s.rows, func(v kv.Version) bool { return v.Number != 0 && v.Number < s.Oldest })
	}
	k.secrets[c.Path.Name] = s
	return 0
}

func (k *modelKV) putMetadata(c *fsm.PutSecretMetadata, at token.Instant) fsm.Code {
	s := k.secrets[c.Path.Name]
	if isFolder(c.Path.Name) || c.CAS != 0 && uint64(c.CAS) != s.MetadataVersion+1 {
		return fsm.Invalid
	}
	s.MetadataVersion, s.Created, s.Updated = s.MetadataVersion+1, cmp.Or(s.Created, at), at
	changeSettings(&s.Settings, c.Settings)
	if c.Custom != nil {
		s.rows = slices.DeleteFunc(slices.Clone(s.rows), func(v kv.Version) bool { return v.Number == 0 })
		if s.HasCustomMetadata = len(c.Custom.Sealed) > 0; s.HasCustomMetadata {
			s.rows = slices.Insert(s.rows, 0, kv.Version{
				Sealed: string(c.Custom.Sealed), Binding: string(c.Custom.Binding),
			})
		}
	}
	k.secrets[c.Path.Name] = s
	return 0
}

func (k *modelKV) changeVersions(c *fsm.ChangeSecretVersions, at token.Instant) {
	s := k.secrets[c.Path.Name]
	for i := range s.rows {
		switch v := &s.rows[i]; {
		case v.Number == 0 || v.Destroyed:
		case !slices.Contains(c.Versions, v.Number) && (len(c.Versions) > 0 || v.Number != s.Current):
		case c.Action == kv.Destroy:
			v.Destroyed, v.Sealed, v.Binding = true, "", ""
		case c.Action == kv.Undelete:
			v.Deletion = k.deletionTime(&s, at)
		case v.Deletion == 0 || v.Deletion > at:
			v.Deletion = at
		}
	}
}

func (s *secretModel) copy(c *fsm.CopySecrets, at token.Instant) fsm.Code {
	from, to := s.mount(c.From.UUID), s.mount(c.To.UUID)
	nested := isFolder(c.From.Name) &&
		(strings.HasPrefix(c.From.Name, c.To.Name) || strings.HasPrefix(c.To.Name, c.From.Name))
	if isFolder(c.From.Name) != isFolder(c.To.Name) || from == to && (nested || c.From.Name == c.To.Name) {
		return fsm.Invalid
	}
	names, bindings := from.selected(c.From.Name), string(c.Bindings)
	renamed := func(name string) string { return c.To.Name + strings.TrimPrefix(name, c.From.Name) }
	if slices.ContainsFunc(names, func(name string) bool { return to.secrets[renamed(name)].Created != 0 }) {
		return fsm.Conflict
	}
	for _, name := range names {
		secret := from.secrets[name]
		secret.rows = slices.Clone(secret.rows)
		for i := range secret.rows {
			v := &secret.rows[i]
			if !v.Destroyed {
				v.Binding, bindings = bindings[:kv.BindingBytes], bindings[kv.BindingBytes:]
			}
			if c.Writer == nil || v.Number == kv.CustomMetadata {
				continue
			}
			v.Accessor, v.Actor = c.Writer.Accessor, c.Writer.Actor
			if due := to.deletionTime(&secret, at); due != 0 && !v.Destroyed {
				v.Deletion = min(due, cmp.Or(v.Deletion, due))
			}
		}
		if to.secrets[renamed(name)] = secret; c.Move {
			delete(from.secrets, name)
		}
	}
	return 0
}
