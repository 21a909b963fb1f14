package moment

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// A recovery is a request to the root namespace. Like an undo, it names the objects of other namespaces by their
// keys. A key has the ID of the present namespace, so nothing comes back from an earlier one with the same name.

// Locate returns the namespace that the field "namespace" and the start of path name, and the rest of path.
func Locate(rq *request.Context, path string) (home namespace.ID, rest string, err error) {
	named := rq.Fields.Text("namespace")
	if rq.Fields.Has("namespace") && strings.Trim(named, "/") == "" {
		return "", "", apierror.BadRequest("namespace is empty: name one, or omit the field for the root namespace")
	}
	n := rq.Names().FindNamespace(named)
	if n == nil {
		return "", "", request.ErrNoNamespace
	}
	n, rest = rq.State.Namespaces.Descend(n, path)
	return n.ID, rest, rq.State.RequireUnlocked(n)
}

// LocateDestination is Locate for the field "to", which must stay in the namespace of its source.
func LocateDestination(rq *request.Context, home namespace.ID, to string) (rest string, err error) {
	other, rest, err := Locate(rq, to)
	if err == nil && other != home {
		err = apierror.BadRequest("to: %.200q is in another namespace than path, and nothing was done: "+
			"a recovery stays in its namespace", to)
	}
	return rest, err
}

// checkStillOpen follows the replay, during which the namespace may have been deleted or locked.
func checkStillOpen(rq *request.Context) error {
	path := strings.TrimPrefix(rq.Fields.Text("path"), "/")
	before, _, _ := Locate(rq, path)
	rq.Cluster().View(func(v fsm.ClusterView) { rq.State.Namespaces = v.Namespaces() })
	after, _, err := Locate(rq, path)
	if err == nil && after != before {
		return request.ErrNoNamespace
	}
	return err
}

// Show replaces the keys in texts by paths that start at the root namespace.
func Show(rq *request.Context, texts []string) {
	for i, text := range texts {
		texts[i] = rq.State.Namespaces.Show(text)
	}
}

// showError is Show for an error, which may be nil.
func showError(rq *request.Context, err error) error {
	if err == nil || rq.State.Namespaces.Show(err.Error()) == err.Error() {
		return err
	}
	shown := *apierror.From(err)
	shown.Messages = slices.Clone(shown.Messages)
	Show(rq, shown.Messages)
	return &shown
}
