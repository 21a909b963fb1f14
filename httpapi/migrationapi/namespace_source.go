package migrationapi

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/request"
)

// A run that copies a source into a namespace adds the name namespaceSourceFolder + source to the
// inventory, with the path of the namespace as its value. These entries have keys of their own, so
// that an adoption need not read the others.
const (
	namespaceSourceFolder = basePath + "source/"
	namespaceSourcePrefix = inventoryPrefix + "source/"
)

var errNamespaceSource = errors.New("credentials are adopted only in the root namespace, " +
	"where a team's token would get the policies that have the same names")

// askToAdopt is ask for a credential that Grove would accept. The copy into a namespace may have followed the start
// of the adoption. Revocations still reach the old server then.
func (a *API) askToAdopt(
	ctx context.Context, rq *request.Context, question func(*adoption.OldServer) (bool, error),
) (known bool, err error) {
	return a.ask(ctx, rq, func(old *adoption.OldServer) (bool, error) {
		if err := checkSource(ctx, a.cluster, old); err != nil {
			return false, err
		}
		return question(old)
	})
}

// checkSource returns an error that wraps errNamespaceSource unless the old server certainly was
// not copied into a namespace.
func checkSource(ctx context.Context, c request.Cluster, old *adoption.OldServer) error {
	paths := namespaceSources(c)
	if len(paths) == 0 {
		return nil
	}
	switch source, err := old.Source(ctx); {
	case err != nil:
		return err
	case source == "":
		return fmt.Errorf("%w. Grove cannot tell whether the old server was copied into a namespace: "+
			"let the token for the old server read sys/auth", errNamespaceSource)
	case paths[source] != "":
		return fmt.Errorf("%w. The old server was copied into the namespace %s: give its clients new credentials there. "+
			"To adopt them instead, delete %sinventory, and run grove migrate without -namespace",
			errNamespaceSource, paths[source], basePath)
	}
	return nil
}

// namespaceSources returns the paths of the namespaces into which sources were copied, by source.
func namespaceSources(c request.Cluster) map[string]string {
	var inventory storage.Store
	var table namespace.Table
	c.View(func(v fsm.ClusterView) {
		mt, _ := v.Root().MountTable().Get(request.TokenMount)
		inventory, table = v.Root().MountTable().Storage(mt.UUID), v.Namespaces()
	})
	paths := map[string]string{}
	// Release 0.8.0 writes no entries in namespaceSourceFolder, but every source has the policy default.
	for _, n := range table.Rows() {
		if e := inventory.Find(inventoryKey(n.Path + policyFolder + policy.Default)); e.Version != 0 && n.ID != namespace.Root {
			source, _, _ := strings.Cut(string(e.Value), "\n")
			source, _, _ = strings.Cut(source, " ") // the state of the copy follows
			paths[source] = n.Path
		}
	}
	inventory.Walk(namespaceSourcePrefix, func(_ string, e storage.Entry) bool {
		path, name, _ := strings.Cut(string(e.Value), "\n")
		paths[strings.TrimPrefix(name, namespaceSourceFolder)] = path
		return true
	})
	return paths
}
