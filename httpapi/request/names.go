package request

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Names translates between what the state stores for all namespaces, such as keys and IDs, and what the
// clients of one namespace see. It reads an immutable table, and takes no lock.
type Names struct {
	in    *namespace.Namespace // of the client; Show accepts nil
	table namespace.Table
}

// Names returns the Names for the present namespace of the request.
func (rq *Context) Names() Names { return Names{rq.Namespace, rq.State.Namespaces} }

// Show replaces the keys in a text by what the caller calls them; see namespace.Table.ShowIn.
func (ns Names) Show(text string) string {
	if ns.in == nil {
		return text
	}
	return ns.table.ShowIn(ns.in.ID, text)
}

// ShownError is Show for the messages of an error, which it does not change.
func (ns Names) ShownError(e *apierror.Error) *apierror.Error {
	shown := *e
	shown.Messages = slices.Clone(e.Messages)
	for i, text := range shown.Messages {
		shown.Messages[i] = ns.Show(text)
	}
	return &shown
}

// Shown is Show for all texts in a report that can name objects of several namespaces. It returns data itself
// if that has no key, and otherwise the decoded form of its JSON.
func (ns Names) Shown(data any) any {
	encoded, err := json.Marshal(data)
	text := ns.Show(string(encoded))
	if err != nil || text == string(encoded) {
		return data
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var shown any
	if decoder.Decode(&shown) != nil {
		return data
	}
	return shown
}

// KeyOfPath returns the key of a path that may start with the path of a namespace, as in "red/auth/userpass".
// The key of a namespace itself has no final slash.
func (ns Names) KeyOfPath(path string) string {
	n, rest := ns.table.Descend(namespace.RootNamespace(), path+"/")
	return strings.TrimSuffix(n.ID.Key(rest), "/")
}

// FindNamespace returns the namespace with a path that starts at the root namespace, or nil. "" and "root" name that.
func (ns Names) FindNamespace(path string) *namespace.Namespace {
	if strings.Trim(path, "/") == string(namespace.Root) {
		path = ""
	}
	return ns.table.Find(namespace.RootNamespace(), path)
}

// PathOf returns the path of a namespace, which is "" for the root namespace and for one that is gone.
func (ns Names) PathOf(id namespace.ID) string {
	if n := ns.table.Get(id); n != nil {
		return n.Path
	}
	return ""
}

// ShownIndex returns a log index for a response. It is 0 outside of the root namespace, because the index counts
// the writes of all namespaces.
func (ns Names) ShownIndex(index uint64) uint64 {
	if ns.in.ID != namespace.Root {
		return 0
	}
	return index
}

// LeaseSuffix ends the IDs of the leases in the namespace of the request. As in Vault, it names that namespace, so
// a client can renew and revoke a lease without doing so. Engines do not know it.
func (ns Names) LeaseSuffix() string {
	if ns.in.ID == namespace.Root {
		return ""
	}
	return "." + string(ns.in.ID)
}

// DescribeCutCalls returns the warning for the calls that a drain has cut.
func (ns Names) DescribeCutCalls(cut []string) string {
	quoted := make([]string, len(cut))
	for i, name := range cut {
		quoted[i] = fmt.Sprintf("%+q", ns.Show(name))
	}
	return "these calls of plugins had not finished, and were cut: " + strings.Join(quoted, ", ") +
		". Look in the other system for the accounts and passwords that they have changed"
}
