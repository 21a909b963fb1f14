package identity

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// Entity is a person or a program that owns tokens.
type Entity struct {
	ID       ID
	Name     string
	Disabled bool
	// Implicit marks an entity that a login has made, and that no operator has written since.
	Implicit         bool
	Created, Updated token.Instant
	LastLogin        token.Instant // 0: never; see LoginResolution
	Policies         Names
	Metadata         Pairs
	// Merged lists the former entities whose tokens now belong to this one.
	Merged  IDs
	Aliases Aliases

	groups IDs // the keys of its direct groups
	// epoch is the authorisation epoch of the last change. loginEpoch is that of the last login that
	// changed only the metadata of an alias.
	epoch, loginEpoch uint64
}

// The bits of the flags of an entity.
const (
	flagDisabled = 1 << 0
	flagImplicit = 1 << 1
)

// encode appends all fields but LastLogin. Snapshots contain these bytes:
//
//	ID: 16 | uvarint flags | name | policies | group keys | metadata | merged IDs | aliases |
//	created: 8 | updated: 8 | uvarint epoch | uvarint login epoch
//
// The fields without a size are texts. Times are big-endian nanoseconds.
func (e *Entity) encode(b []byte) []byte {
	var flags byte
	if e.Disabled {
		flags |= flagDisabled
	}
	if e.Implicit {
		flags |= flagImplicit
	}
	b = append(append(b, e.ID[:]...), flags)
	b = appendText(appendText(appendText(b, e.Name), e.Policies), e.groups)
	b = appendText(appendText(appendText(b, e.Metadata), e.Merged), e.Aliases)
	b = appendInstant(appendInstant(b, e.Created), e.Updated)
	return binary.AppendUvarint(binary.AppendUvarint(b, e.epoch), e.loginEpoch)
}

// record is an entity as it is stored. The time of the last login is separate, so that a login
// that changes nothing else allocates nothing.
type record struct {
	encoded   string // "" in a free slot
	lastLogin token.Instant
}

func (r *record) id() ID { return new(decoder{r.encoded}).id() }

func (r *record) entity() (e Entity) {
	d := decoder{r.encoded}
	e.ID = d.id()
	flags := d.uvarint()
	e.Disabled, e.Implicit = flags&flagDisabled != 0, flags&flagImplicit != 0
	e.Name, e.Policies, e.groups = d.text(), Names(d.text()), IDs(d.text())
	e.Metadata, e.Merged, e.Aliases = Pairs(d.text()), IDs(d.text()), Aliases(d.text())
	e.Created, e.Updated, e.LastLogin = d.instant(), d.instant(), r.lastLogin
	e.epoch, e.loginEpoch = d.uvarint(), d.uvarint()
	return e
}

// Alias is the name of an entity at one login method.
type Alias struct {
	ID    ID
	Mount string // its accessor
	Name  string
	// Metadata comes from the last login, and Custom from an operator.
	Metadata, Custom Pairs
	MergedFrom       IDs // the entities that it belonged to before merges
	Created, Updated token.Instant
	// LoginCustom is the custom metadata that logins have added. Each token sees only its own.
	LoginCustom Pairs

	reports Pairs // the group keys (IDs) that each Claim.GroupSource has reported last
}

// AllCustom returns the custom metadata of operators and logins together.
func (a *Alias) AllCustom() Pairs { return withCustom(a.Custom, a.LoginCustom.Map()) }

// setCustom makes pairs the result of AllCustom. A pair that a login has added stays that login's, so
// writing back what was read gives it to no other token.
func (a *Alias) setCustom(pairs map[string]string) {
	own, ofLogins := map[string]string{}, map[string]string{}
	for key, value := range pairs { // order: fills maps
		added, byLogin := a.LoginCustom.Get(key)
		if !byLogin || added != value {
			own[key] = value
			continue
		}
		ofLogins[key] = value
		if stored, byOperator := a.Custom.Get(key); byOperator {
			own[key] = stored
		}
	}
	a.Custom, a.LoginCustom = PackPairs(own), PackPairs(ofLogins)
}

// forgetLogins clears all that the logins of the alias have stored.
func (a *Alias) forgetLogins() { a.Metadata, a.LoginCustom, a.reports = "", "", "" }

// HasGroups reports whether the entity may be a member of a group.
func (e *Entity) HasGroups() bool { return e.groups != "" }

// Aliases is a list of aliases, sorted by mount. Each has the layout:
//
//	ID: 16 | mount | name | metadata | custom metadata | merged from | created: 8 | updated: 8 |
//	[ zeros: 16 | login custom metadata | reports ]
//
// The last part is present only if one of its texts is not empty. No alias has the zero ID.
type Aliases string

// aliasExtension starts the optional part of an alias.
const aliasExtension = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"

// alias reads the next alias of a list into a.
func (d *decoder) alias(a *Alias) {
	*a = Alias{
		ID: d.id(), Mount: d.text(), Name: d.text(), Metadata: Pairs(d.text()), Custom: Pairs(d.text()),
		MergedFrom: IDs(d.text()), Created: d.instant(), Updated: d.instant(),
	}
	if rest, extended := strings.CutPrefix(d.rest, aliasExtension); extended {
		d.rest = rest
		a.LoginCustom, a.reports = Pairs(d.text()), Pairs(d.text())
	}
}

// All yields the aliases.
func (as Aliases) All(yield func(Alias) bool) {
	var a Alias
	for d := (decoder{string(as)}); d.more(); {
		if d.alias(&a); !yield(a) {
			return
		}
	}
}

// On returns the alias for the mount with that accessor.
func (as Aliases) On(mount string) (Alias, bool) {
	for a := range as.All {
		if a.Mount == mount {
			return a, true
		}
		if a.Mount > mount {
			break
		}
	}
	return Alias{}, false
}

// WithID returns the alias with that ID.
func (as Aliases) WithID(id ID) (Alias, bool) {
	for a := range as.All {
		if a.ID == id {
			return a, true
		}
	}
	return Alias{}, false
}

// Len returns the number of aliases.
func (as Aliases) Len() (n int) {
	for range as.All {
		n++
	}
	return n
}

func packAliases(list []Alias) Aliases {
	slices.SortFunc(list, func(a, b Alias) int { return strings.Compare(a.Mount, b.Mount) })
	var b []byte
	for _, a := range list {
		b = appendText(appendText(append(b, a.ID[:]...), a.Mount), a.Name)
		b = appendText(appendText(appendText(b, a.Metadata), a.Custom), a.MergedFrom)
		b = appendInstant(appendInstant(b, a.Created), a.Updated)
		if a.LoginCustom != "" || a.reports != "" {
			b = appendText(appendText(append(b, aliasExtension...), a.LoginCustom), a.reports)
		}
	}
	return Aliases(b)
}

// with returns the list with a, instead of any other alias for its mount.
func (as Aliases) with(a Alias) Aliases {
	before, after := as.around(a.Mount)
	return before + packAliases([]Alias{a}) + after
}

// around returns the aliases that sort before a mount, and those that sort after it.
func (as Aliases) around(mount string) (before, after Aliases) {
	var a Alias
	for d := (decoder{string(as)}); d.more(); {
		start := len(as) - len(d.rest)
		switch d.alias(&a); {
		case a.Mount == mount:
			return as[:start], Aliases(d.rest)
		case a.Mount > mount:
			return as[:start], as[start:]
		}
	}
	return as, ""
}
