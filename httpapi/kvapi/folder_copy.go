package kvapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// copyFolder copies or moves the selected secrets with their history.
func copyFolder(rq *request.Context, move bool) (*wire.Response, error) {
	c, err := newCopier(rq, move)
	if err != nil {
		return nil, err
	}
	sum, err := c.from.summarize(c.singleRequests, c.checkSource)
	if err != nil {
		return nil, err
	}
	if longer := max(0, len(c.to.Name)-len(c.from.Name)); sum.Memory+
		longer*(sum.Secrets+sum.Versions) > kv.MaxSelectedMemory {
		return nil, apierror.BadRequest("%s%s has more than %d MiB, the most for one step: "+
			"take its subfolders one by one", c.from.Mount, c.from.Name, kv.MaxSelectedMemory>>20)
	}
	// All rights come first, so that no other error tells about a name that the caller may not use.
	c.from.table.Names(c.from.selected(), c.rebindSecret)
	c.from.table.Names(c.from.selected(), c.checkDestination)
	command := &fsm.CopySecrets{
		Caller: rq.CommandCaller(), From: c.from.SecretPath, To: c.to.SecretPath, Content: sum.Content,
		Bindings: c.bindings, Move: move,
		Extra: c.extraRequests(&sum),
	}
	if rq.Node.SupportsVersion(fsm.CopyWriterVersion) {
		command.Writer = new(writerOf(rq))
		if c.expires {
			rq.Warn("delete_version_after applies at %s%s, so versions get a time of deletion that they did not have",
				c.to.Mount, c.to.Name)
		}
	}
	return finishFolder(c.singleRequests, c.from, &sum, command)
}

// copier checks a copy or move, and computes its bindings.
type copier struct {
	*singleRequests
	from, to *selection
	move     bool
	bindings []byte
	expires  bool // a version without a time of deletion gets one
}

func newCopier(rq *request.Context, move bool) (c *copier, err error) {
	c = &copier{move: move}
	if c.singleRequests, err = beginFolder(rq); err != nil {
		return nil, err
	}
	found, err := findSelections(c.singleRequests, "from", "to")
	if err != nil {
		return nil, err
	}
	if c.from, c.to = &found[0], &found[1]; c.from.versioned != c.to.versioned {
		return nil, apierror.BadRequest("%s and %s have different KV versions: upgrade the mount of version 1 first",
			c.from.Mount, c.to.Mount)
	}
	if c.from.versioned {
		c.decoder = versionedDecoder{}
	}
	c.rates.Include(c.from.apiPath(dataSection, c.from.Name))
	c.rates.Include(c.to.apiPath(dataSection, c.to.Name))
	// Without secrets, only the forms of the two paths are checked.
	return c, (&fsm.CopySecrets{From: c.from.SecretPath, To: c.to.SecretPath}).CheckDestination(kv.Table{}, kv.Table{})
}

func (c *copier) newName(name string) string { return c.from.selected().Rename(name, c.to.selected()) }

// checkSource checks the rights that do not depend on the content of a secret.
func (c *copier) checkSource(name string) {
	c.requireRead(c.from, name)
	if c.move {
		c.requireDelete(c.from, name)
	}
}

// rebindSecret checks the remaining rights for a secret, and appends the bindings of its new name.
func (c *copier) rebindSecret(name string) (ok bool) {
	t, newName := c.from.table, c.newName(name)
	s, _ := t.Secret(name)
	c.count(c.from.apiPath(dataSection, name), c.from.apiPath(metadataSection, name),
		c.to.apiPath(dataSection, newName))
	if !c.from.versioned {
		v, _ := t.Version(name, 1)
		c.require(acl.Create, c.to.apiPath(dataSection, newName), c.rebind(name, &v))
		return c.err == nil
	}
	var custom map[string]any
	if v, ok := t.Version(name, kv.CustomMetadata); ok {
		custom = c.rebind(name, &v)
	}
	if custom != nil || s.Settings != (kv.Settings{}) {
		c.rates.Include(c.to.apiPath(metadataSection, newName))
	}
	writes := newSecret{singleRequests: c.singleRequests, to: c.to, name: newName, secret: &s}
	writes.requireMetadata(custom)
	writes.requireCreation()
	deletes := s.Effective(c.to.table.Config).DeleteAfter > 0
	t.Versions(name, func(v kv.Version) bool {
		data := map[string]any{}
		if !v.Destroyed {
			c.requireHistory(c.from, name, &s, &v)
			data, c.expires = c.rebind(name, &v), c.expires || deletes && v.Deletion == 0
		}
		writes.requireVersion(&v, data)
		return c.err == nil
	})
	return c.err == nil
}

// rebind appends the new binding of a version. It returns the value, whose fields policies may restrict.
func (c *copier) rebind(name string, v *kv.Version) (data map[string]any) {
	if !c.proceed() {
		return nil
	}
	value, key, err := open(c.rq.Node, c.from.secret(name), v)
	if err == nil {
		c.bindings = key.appendBindings(c.bindings, c.to.secret(c.newName(name)), v.Number, 1)
		data, _ = field.ReadJSON(value) // the value was valid when it was written
	}
	c.fail(err)
	return data
}

// checkDestination refuses a new name that exists, and a mount that keeps too few versions.
func (c *copier) checkDestination(name string) (ok bool) {
	if !c.proceed() {
		return false
	}
	one := fsm.CopySecrets{From: *c.from.secret(name), To: *c.to.secret(c.newName(name))}
	c.fail(one.CheckDestination(c.from.table, c.to.table))
	s, _ := c.from.table.Secret(name)
	kept := s.Effective(c.to.table.Config).MaxVersions
	if s.Versions() > int(kept) && kept < s.Effective(c.from.table.Config).MaxVersions {
		c.fail(apierror.BadRequest("%s%s has %d versions, but %s keeps %d, and nothing was done: "+
			"raise max_versions of that mount or of the secret",
			c.from.Mount, name, s.Versions(), c.to.Mount, kept))
	}
	return c.err == nil
}
