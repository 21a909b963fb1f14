package exposure

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// content is one value of a secret. The copies of a secret share it until one of them is written.
type content struct {
	values    values
	written   time.Time // zero if the files lack the write
	read      bool      // by the source
	planted   bool      // the source has written it
	generated bool      // by Grove, so it differs from all earlier values
}

// knowledge is what the source has learned about a family of secrets.
type knowledge struct {
	values  []values
	read    map[recordedValue]bool // the values that it has not merely written
	texts   map[string]bool        // of all fields that it knows; all families share the map
	seen    map[recordedValue]bool
	unknown bool // it has learned a value that the files do not show
	certain bool // one of its reads has a response
	readAs  string
}

func (k *knowledge) learn(v values) {
	if k.unknown = k.unknown || len(v) == 0; len(v) > 0 && !k.seen[v[0]] {
		k.values, k.seen[v[0]] = append(k.values, v), true
		v.fields(func(_, text string) { k.texts[text] = true })
	}
}

func (k *knowledge) learnByReading(v values) {
	k.learn(v)
	for _, form := range v {
		k.read[form] = true
	}
}

// trackedSecret is a name during the replay of the events.
type trackedSecret struct {
	Secret
	content *content
	family  *knowledge
	exists  bool // certainly
	deleted bool
	movedTo string
	wasRead bool   // under this name, or under one from which it was moved
	doubt   string // why content may not be the present value
}

// judge replays the events, and returns the secrets that need a rotation and those that do not.
func judge(events []*event, n *names) (exposed, changed []Secret) {
	secrets, families := map[string]*trackedSecret{}, map[string]*knowledge{}
	texts := map[string]bool{}
	for name, kind := range n.kinds {
		family := n.family(name)
		if families[family] == nil {
			families[family] = &knowledge{seen: map[recordedValue]bool{}, read: map[recordedValue]bool{}, texts: texts}
		}
		secrets[name] = &trackedSecret{Secret: Secret{Kind: kind, Path: name}, content: new(content), family: families[family]}
	}
	for _, e := range events {
		for _, name := range n.within(e.path) {
			if e.to == "" {
				secrets[name].apply(e)
			} else if to := secrets[e.to+name[len(e.path):]]; to != nil {
				secrets[name].copyTo(to, e)
			}
		}
	}
	exposed, changed = []Secret{}, []Secret{}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		switch s := secrets[name]; {
		case !s.conclude():
		case s.State == Changed || s.State == Moved:
			changed = append(changed, s.Secret)
		default:
			exposed = append(exposed, s.Secret)
		}
	}
	return exposed, changed
}

func (s *trackedSecret) apply(e *event) {
	switch {
	case e.action == restoreSecret:
		s.doubt = "a restore or an undo at " + formatTime(e.time) + " may have brought back an earlier value"
	case e.action == readSecret && e.bySource:
		s.addRead(e)
	case !e.certain && !e.bySource:
		if e.action == writeSecret || e.action == patchSecret {
			s.doubt = "the outcome of a write at " + formatTime(e.time) + " is unknown"
		}
	case e.action == readSecret: // shows a scheduled rotation, which has no record
		if same := map[string]bool{}; e.values.compare(s.content.values, same) && !same["password"] {
			s.replace(&content{values: e.values, written: e.time})
		}
	case e.action == writeSecret, e.action == patchSecret:
		s.addWrite(e)
	case e.action == rotateSecret && !e.bySource:
		s.replace(&content{written: e.time, generated: true})
	case e.certain && (e.action == deleteSecret || e.action == undeleteSecret):
		s.deleted, s.exists = e.action == deleteSecret, false
	}
}

func (s *trackedSecret) replace(c *content) {
	s.content, s.exists, s.deleted, s.movedTo, s.doubt = c, true, false, "", ""
}

func (s *trackedSecret) addWrite(e *event) {
	c, doubt := &content{values: e.values, written: e.time, planted: e.bySource}, ""
	if e.action == patchSecret {
		c.values, doubt = s.content.values.patched(e.values), s.doubt
	}
	if e.bySource {
		s.family.learn(e.values)
	}
	s.replace(c)
	s.doubt = doubt
}

func (s *trackedSecret) addRead(e *event) {
	if s.Kind == Cubbyhole && s.content.planted {
		return // the source has stored it
	}
	if s.Include(e.time); e.certain {
		s.Reads++
	} else {
		s.Unanswered++
	}
	if i, found := slices.BinarySearch(s.Versions, e.version); !found && e.version != 0 {
		s.Versions = slices.Insert(s.Versions, i, e.version)
	}
	s.family.certain, s.family.readAs = s.family.certain || e.certain, cmp.Or(s.family.readAs, s.Path)
	if s.wasRead = true; e.oldVersion {
		s.exists = s.exists || e.certain
		s.family.learnByReading(e.values)
		return
	}
	s.content.read, s.content.values = true, e.values.union(s.content.values)
	if s.family.learnByReading(s.content.values); e.certain {
		s.replace(s.content)
	}
}

// copyTo applies a copy or a move. Neither overwrites a secret, so if to exists, s did not.
func (s *trackedSecret) copyTo(to *trackedSecret, e *event) {
	if s.doubt == "" && s.movedTo != "" || to.doubt == "" && to.exists {
		return
	}
	to.replace(s.content)
	if to.exists, to.deleted, to.doubt = s.exists && e.certain, s.deleted, s.doubt; e.action == moveSecret && e.certain {
		s.movedTo, s.exists, s.doubt, to.wasRead = to.Path, false, "", to.wasRead || s.wasRead
	}
}

// conclude sets the state, and reports whether the secret belongs in the report.
func (s *trackedSecret) conclude() bool {
	s.State, s.Detail = s.compare()
	switch {
	case s.doubt != "" && (s.State == Changed || s.movedTo != ""):
		s.State, s.Detail = Unknown, s.doubt
	case s.movedTo != "":
		s.State, s.Detail = Moved, "to "+s.movedTo
	case s.State == Changed:
	case !s.family.certain:
		s.State, s.Detail = Unknown, "the files have no response to the read"
	case s.deleted:
		s.State, s.Detail = Deleted, "its value may still work elsewhere"
	}
	if s.Reads+s.Unanswered > 0 {
		return true
	}
	s.Detail = strings.TrimSuffix("read as "+s.family.readAs+"; "+s.Detail, "; ")
	// The copy of a folder does not tell whether the secret was in it.
	isCopy := s.family.readAs != "" && (s.exists || s.content.read) && !s.deleted
	return (s.wasRead || isCopy) && s.movedTo == "" && (s.wasRead || s.State != Changed)
}

// compare judges the present value by what the source knows.
func (s *trackedSecret) compare() (State, string) {
	switch c := s.content; {
	case s.Kind == WrappedResponse:
		return Unknown, "made by somebody else; a credential in it does not descend from the source"
	case s.Kind == Snapshot:
		return Unchanged, "has all secrets and keys of the cluster, encrypted"
	case c.planted:
		return SetBySource, "at " + formatTime(c.written)
	case c.read:
		return Unchanged, ""
	case c.generated && s.Kind == TransitKey:
		return PartlyChanged, "rotated; the exported versions still decrypt and sign"
	case c.generated:
		return Changed, "at " + formatTime(c.written)
	case len(c.values) == 0:
		return Unknown, "the files do not show the present value"
	}
	return s.compareFields()
}

func (s *trackedSecret) compareFields() (State, string) {
	known, comparable := map[string]bool{}, !s.family.unknown
	for _, v := range s.family.values {
		comparable = s.content.values.compare(v, known) && comparable
	}
	s.content.values.fields(func(name, text string) { known[name] = known[name] || s.family.texts[text] })
	removed, removal := map[string]bool{}, ""
	if s.content.values.addRemoved(slices.Collect(maps.Keys(s.family.read)), removed); len(removed) > 0 {
		removal = "removed without a new value: " + joinSome(slices.Sorted(maps.Keys(removed)))
	}
	kept := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(field string) bool { return !known[field] })
	switch {
	case len(kept) > 0 && len(kept) == len(known):
		return Unchanged, "written again with values that the source knows"
	case len(kept) > 0:
		return PartlyChanged, strings.TrimSuffix("still known: "+joinSome(kept)+"; "+removal, "; ")
	case !comparable:
		return Unknown, "written at " + formatTime(s.content.written) + ", but the records cannot be compared"
	case removal != "":
		return Deleted, removal
	}
	return Changed, "at " + formatTime(s.content.written)
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
