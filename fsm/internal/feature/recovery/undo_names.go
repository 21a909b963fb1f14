package recovery

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/namespace"
)

// EndedNames returns the names of the objects that c ends, or would end if they existed. A step that was
// planned before c must not bring them back. It runs in Apply, and so cannot read the layouts.
func EndedNames(m *core.Machine, c core.Command) []string {
	names := endedObjects(c)
	if m.Meta.Supports(core.IdentityUndoVersion) && mayRestrictIdentity(c) {
		names = append(names, anyIdentity)
	}
	return names
}

func endedObjects(c core.Command) (names []string) {
	if kind, name, _ := namedTarget(c); kind != nil {
		return []string{kind.endedName(name)}
	}
	if p, ends := endedSecrets(c); ends {
		return []string{dataName(p.UUID, p.Name)}
	}
	switch c := c.(type) {
	case *loginmfa.PutMFAEnforcement, *loginmfa.DeleteMFAEnforcement:
		return []string{anyLoginRule}
	case *RecordMiss:
		return []string{missName(c.Path)}
	case *core.DisableMount:
		return []string{mountName(c.Path)}
	case *core.MoveMount: // a replacement may have come and gone since the plan
		return []string{mountName(c.From)}
	case *entity.DeleteGroupAlias:
		return []string{groupAliasName(c.ID)}
	}
	if t := transactionOf(c); t != nil {
		for _, w := range t.Writes[:min(len(t.Writes), core.MaxTransactItems)] {
			switch w.Kind {
			case core.WriteDelete:
				names = append(names, dataName(t.UUID, w.Key))
			case core.WriteDeletePrefix:
				names = append(names, dataName(t.UUID, w.Key[:strings.LastIndexByte(w.Key, '/')+1]))
			}
		}
	}
	return names
}

// anyLoginRule stands for the commands that can keep any login method away.
const anyLoginRule = "login rule"

// NamespaceName stands for the deletion of a namespace.
func NamespaceName(id namespace.ID) string { return "namespace " + string(id) }

func mountName(path string) string         { return "mount " + path }
func groupAliasName(id identity.ID) string { return "group_alias " + id.String() }

// maxNamedDepth bounds the number of names for one key. A deeper folder has the name of its ancestor.
const maxNamedDepth = 3

// dataName names an entry, a secret or a folder of a mount. A digest keeps the steps small.
func dataName(uuid, key string) string {
	if strings.HasSuffix(key, "/") && strings.Count(key, "/") > maxNamedDepth {
		key = strings.Join(strings.SplitAfterN(key, "/", maxNamedDepth+1)[:maxNamedDepth], "")
	}
	sum := sha256.Sum256([]byte(uuid + " " + key))
	return fmt.Sprintf("data %x", sum[:8])
}

// dataNames returns the names whose end includes an entry or a secret.
func dataNames(uuid, key string) (names []string) {
	for _, selection := range withFolders(key) {
		if selection == key || strings.Count(selection, "/") <= maxNamedDepth {
			names = append(names, dataName(uuid, selection))
		}
	}
	return names
}

// withFolders returns a key and the folders that contain it.
func withFolders(key string) []string {
	all := []string{key, ""}
	for i := range len(key) {
		if key[i] == '/' {
			all = append(all, key[:i+1])
		}
	}
	return all
}

// endedSecrets returns the selection in which c removes secrets or changes the state of versions.
func endedSecrets(c core.Command) (kvstore.SecretPath, bool) {
	switch c := c.(type) {
	case *kvstore.DeleteSecret:
		return c.Path, kv.CheckName(c.Path.Name) == nil
	case *kvstore.DeleteSecrets:
		return c.Path, true
	case *kvstore.ChangeSecretVersions:
		return c.Path, true
	case *kvstore.CopySecrets:
		return c.From, c.Move
	}
	return kvstore.SecretPath{}, false
}

// transactionOf returns the transaction with which c changes objects of an engine, or nil.
func transactionOf(c core.Command) *core.Transact {
	switch c := c.(type) {
	case *core.Transact:
		return c
	case *core.Prepare:
		return &c.Step
	case *core.BatchLogin:
		return &c.Transact
	case *entity.EntityLogin:
		return &c.Transact
	case *leases.ChangeCertificates:
		return &c.Step
	case *ReturnEntries:
		return &c.Step
	}
	return nil
}
