package explorer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// directory is the model of the entities and login methods of a theft, which administrators change.
// Methods and entities keep their first names in the model.
type directory struct {
	owners  map[string]*theftOwner // those that an operator can name, also by the entities merged into them
	ownerOf map[string]string      // the entity of the account at each mount
	moved   map[string]string      // the present paths of the moved methods
	deleted []deletedOwner
}

// deletedOwner is an entity at its deletion.
type deletedOwner struct{ names, mounts []string }

// theftOwner is a stored entity.
type theftOwner struct {
	id    string
	names []string // its own, and those of the entities that were merged into it
}

func newDirectory(w *world) directory {
	d := directory{owners: map[string]*theftOwner{}, ownerOf: map[string]string{}, moved: map[string]string{}}
	for _, a := range theftAccounts {
		d.owners[a.holder], d.ownerOf[a.mount] = &theftOwner{w.entityIDs[a.holder], []string{a.holder}}, a.holder
	}
	return d
}

func (d *directory) pathOf(method string) string { return cmp.Or(d.moved[method], "auth/"+method) }

// presentPath returns what stands for a path at a method that may have moved.
func (d *directory) presentPath(path string) string {
	if parts := strings.SplitN(path, "/", 3); parts[0] == "auth" {
		return d.pathOf(parts[1]) + "/" + parts[2]
	}
	return path
}

// presentOwner returns the entity of a token, or else the one that its account has by now. It may be nil.
func (d *directory) presentOwner(c *credential) *theftOwner {
	if o := d.owners[c.owner]; o != nil || c.maker != nil {
		return o
	}
	return d.owners[d.ownerOf[c.method]]
}

// incidentOf returns the incident of an owner. A deleted entity with one of its accounts was the same person, but
// its other accounts are refused only if they have had no entity since.
func (d *directory) incidentOf(o *theftOwner) *incident {
	i := &incident{owners: slices.Clone(o.names), accounts: map[string]bool{}}
	for mount, owner := range d.ownerOf {
		i.accounts[mount] = owner == o.names[0]
	}
	lastOwner := map[string]string{} // by mount
	for _, former := range d.deleted {
		for _, mount := range former.mounts {
			lastOwner[mount] = former.names[0]
		}
		if slices.ContainsFunc(former.mounts, func(mount string) bool { return i.accounts[mount] }) {
			i.owners = append(i.owners, former.names...)
		}
	}
	for mount, owner := range lastOwner {
		if slices.Contains(i.owners, owner) && d.owners[d.ownerOf[mount]] == nil {
			i.accounts[mount] = true
		}
	}
	return i
}

// noteAccounts adds the present accounts of a contained owner to its incident.
func (t *theft) noteAccounts() {
	for mount, owner := range t.ownerOf {
		if i := t.incident; i != nil && slices.Contains(i.owners, owner) {
			i.accounts[mount] = true
		}
	}
}

// reorganizingStep merges, moves or deletes. None of that may free a source, or contain a bystander.
func reorganizingStep(g *theftGenerator) theftStep {
	a, heir := pick(g.generator, g.accounts...), pick(g.generator, theftAccounts...).holder
	switch g.IntN(3) {
	case 0:
		return theftStep{text: "the administrator moves " + a.mount, play: func(t *theft) { t.moveMethod(a.mount) }}
	case 1:
		return theftStep{text: "the administrator merges " + a.holder + " into " + heir, play: func(t *theft) {
			t.mergeOwners(t.owners[a.holder], t.owners[heir])
		}}
	}
	return theftStep{text: fmt.Sprint("the administrator deletes the entity of ", a), play: func(t *theft) {
		t.deleteOwner(t.owners[t.ownerOf[a.mount]])
	}}
}

func (t *theft) moveMethod(mount string) {
	to := fmt.Sprint("auth/moved-", t.w.stepNumber)
	// The holders' rights name the path of approle.
	if mount != "approle" && t.w.administer(post("sys/remount", object{"from": t.pathOf(mount), "to": to})) {
		t.moved[mount] = to
		t.endLoginsAt(mount)
		t.w.tally.count("move a method", admitted, true)
	}
}

func (t *theft) mergeOwners(from, to *theftOwner) {
	if from == nil || to == nil || from == to {
		return
	}
	t.w.mustAdminister(post("identity/entity/merge", object{"from_entity_ids": from.id, "to_entity_id": to.id, "force": true}))
	merged := &theftOwner{to.id, slices.Concat(to.names, from.names)}
	for _, name := range merged.names {
		t.owners[name] = merged
	}
	t.reassignAccounts(from, func(string) string { return to.names[0] })
	t.w.tally.count("merge entities", admitted, true)
}

func (t *theft) deleteOwner(o *theftOwner) {
	if o == nil {
		return
	}
	t.w.mustAdminister(call{method: "DELETE", path: "identity/entity/id/" + o.id})
	for _, name := range o.names {
		delete(t.owners, name)
	}
	for _, c := range t.credentials {
		c.gone = c.gone || slices.Contains(o.names, c.owner)
	}
	former := deletedOwner{names: o.names}
	t.reassignAccounts(o, func(mount string) string {
		former.mounts = append(former.mounts, mount)
		return fmt.Sprint("the entity at ", mount, " after step ", t.w.stepNumber)
	})
	t.deleted = append(t.deleted, former)
	t.w.tally.count("delete an entity", admitted, true)
}

func (t *theft) reassignAccounts(from *theftOwner, to func(mount string) string) {
	for mount, owner := range t.ownerOf {
		if owner == from.names[0] {
			t.ownerOf[mount] = to(mount)
		}
	}
	t.noteAccounts()
}
