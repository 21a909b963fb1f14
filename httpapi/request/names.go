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

// Names returns the Names for the current namespace of the request.
func (rq *Context) Names() Names { return Names{rq.Namespace, rq.State.Namespaces} }

// Show replaces the stored keys in a text by the names that the caller knows; see
// namespace.Table.ShowIn.
func (ns Names) Show(text string) string {
	if ns.in == nil {
		return text
	}
	return ns.table.ShowIn(ns.in.ID, text)
}

// ShownError returns a copy of e, with Show applied to its messages.
func (ns Names) ShownError(e *apierror.Error) *apierror.Error {
	shown := *e
	shown.Messages = slices.Clone(e.Messages)
	for i, text := range shown.Messages {
		shown.Messages[i] = ns.Show(text)
	}
	return &shown
}

// Shown is Show for all texts in a report that can name objects of several namespaces. It returns
// data unchanged if data contains no stored key. Otherwise it translates the JSON of data, and
// returns the decoded result.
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

// FindNamespace returns the namespace with the given path from the root namespace, or nil. Both ""
// and "root" name the root namespace.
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

// LeaseSuffix returns the end of the IDs of the leases in the namespace of the request. As in
// Vault, the suffix names that namespace, so a client can renew and revoke a lease without naming
// the namespace itself. Engines do not see the suffix.
func (ns Names) LeaseSuffix() string {
	if ns.in.ID == namespace.Root {
		return ""
	}
	return "." + string(ns.in.ID)
}

// DescribeCutCalls returns the warning for the calls of plugins that had not finished when the
// drain of their mount ended.
func (ns Names) DescribeCutCalls(cut []string) string {
	quoted := make([]string, len(cut))
	for i, name := range cut {
		quoted[i] = fmt.Sprintf("%+q", ns.Show(name))
	}
	return "these calls of plugins had not finished, and were cut: " + strings.Join(quoted, ", ") +
		". Look in the other system for the accounts and passwords that they have changed"
}
