package request

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Show replaces the keys in a text by what the caller calls them; see namespace.Table.ShowIn.
func (rq *Context) Show(text string) string {
	if rq.Namespace == nil {
		return text
	}
	return rq.State.Namespaces.ShowIn(rq.Namespace.ID, text)
}

// ShownError is Show for the messages of an error, which it does not change.
func (rq *Context) ShownError(e *apierror.Error) *apierror.Error {
	shown := *e
	shown.Messages = slices.Clone(e.Messages)
	for i, text := range shown.Messages {
		shown.Messages[i] = rq.Show(text)
	}
	return &shown
}

// Shown is Show for all texts in a report that can name objects of several namespaces. It returns data itself
// if that has no key, and otherwise the decoded form of its JSON.
func (rq *Context) Shown(data any) any {
	encoded, err := json.Marshal(data)
	text := rq.Show(string(encoded))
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
func (rq *Context) KeyOfPath(path string) string {
	n, rest := rq.State.Namespaces.Descend(namespace.RootNamespace(), path+"/")
	return strings.TrimSuffix(n.ID.Key(rest), "/")
}
