package token

import (
	"cmp"
	"maps"
	"slices"
)

// Proof records what the login behind a token has proved. Several logins share an entity, so the
// entity cannot hold these values. The tokens that a holder makes for the same entity inherit them.
type Proof struct {
	// Mount is the accessor of the login method. It is "" for an entity from a token role.
	Mount string
	// GroupSource is identity.Claim.GroupSource of the login.
	GroupSource string
	// Methods holds the IDs of the MFA methods whose passcodes the login has shown.
	Methods Texts
	// Metadata and Custom hold the values of the login for the metadata and the custom metadata of
	// its alias.
	Metadata, Custom Pairs
	// InMeta reports that the values of Metadata are read from Record.Meta instead. That keeps the
	// batch token of a login short.
	InMeta bool
	// Pinned reports that others log in under the same alias, as the jobs of one project do. Groups then
	// holds the keys of the external groups that this login has reported. No later login adds to them,
	// or lifts their restrictions.
	Pinned bool
	Groups Texts
	// Account is a digest of a person's account, and "" for the login of a program. It is equal for
	// all names and login methods that lead to that account, although these may have different entities.
	Account string
}

// The flags of a PackedProof.
const (
	proofInMeta     = 1 << 0
	proofHasAccount = 1 << 1
)

// PackedProof is the stored form of a Proof. It is "" for a token that depends on no login, and for one
// whose login is unknown: an earlier release or another server has issued it. The layout uses the
// terms of PackedLimits, and is on disk and on the wire:
//
//	proof = mount, group source, methods, metadata, custom (texts) | flags (number) |
//	        [ account (text) ] | [ groups (text) ]
//
// The last part is present only in a pinned proof.
type PackedProof string

// EmptyProof is the packed zero Proof: the token has an entity, and has proved nothing.
const EmptyProof PackedProof = "0,0,0,0,0,0,"

// Pack returns the stored form of p.
func (p Proof) Pack() PackedProof {
	var w packer
	texts := [...]string{p.Mount, p.GroupSource, string(p.Methods), string(p.Metadata), string(p.Custom)}
	size := len(EmptyProof)
	for _, s := range texts {
		size += len(s) + 2
	}
	w.Grow(size)
	for _, s := range texts {
		w.text(s)
	}
	flags := 0
	if p.InMeta {
		flags |= proofInMeta
	}
	if p.Account == "" {
		w.number(flags)
	} else {
		w.number(flags | proofHasAccount)
		w.text(p.Account)
	}
	if p.Pinned {
		w.text(string(p.Groups))
	}
	return PackedProof(w.String())
}

// Unpack decodes p. It does not allocate.
func (p PackedProof) Unpack() Proof {
	r := unpacker{rest: string(p)}
	proof := Proof{
		Mount: r.text(), GroupSource: r.text(), Methods: Texts(r.text()),
		Metadata: Pairs(r.text()), Custom: Pairs(r.text()),
	}
	flags := r.number()
	proof.InMeta = flags&proofInMeta != 0
	if flags&proofHasAccount != 0 {
		proof.Account = r.text()
	}
	proof.Pinned = r.rest != ""
	if proof.Pinned {
		proof.Groups = Texts(r.text())
	}
	return proof
}

// ProvenEntity returns the entity that the token's proof describes: its own, or else that of its
// creator, whose policies limit it.
func (r *Record) ProvenEntity() string { return cmp.Or(r.Login.Entity, r.Limits.Summary().Creator) }

// ProofFor returns the proof of made, a new token whose creator has the Login l. The entity and the
// limits of made must already be set.
func (l Login) ProofFor(made *Record) PackedProof {
	var pin PackedProof
	if made.Login.Creators != "" { // a detached token counts for nobody else
		pin = l.Proof.onlyPin()
	}
	switch {
	case made.Login.Entity != "" && made.Login.Entity != l.Entity:
		return cmp.Or(pin, EmptyProof)
	case made.ProvenEntity() != "":
		return l.Proof
	}
	return pin
}

// ProvesLogin reports whether the token has its entity from a login, and not from a token role.
func (p Proof) ProvesLogin() bool { return p.Mount != "" && !(p.Pinned && p.GroupSource == "") }

// onlyPin reduces a pinned proof to its mount and its groups, and returns "" if p is not pinned.
// The result is for a token that counts for the pinned login without having its rights. Locks on
// groups then treat that token like the token of the login.
func (p PackedProof) onlyPin() PackedProof {
	proof := p.Unpack()
	if !proof.Pinned {
		return ""
	}
	return Proof{Mount: proof.Mount, Pinned: true, Groups: proof.Groups}.Pack()
}

// Pin amends the memberships of an entity for the token of a pinned login. The zero value amends nothing.
type Pin struct {
	Groups Texts // Proof.Groups
	// Limits is the accessor of a mount. If it is set, a membership from that mount counts only if
	// Groups has its group too. Otherwise Groups are added to the memberships.
	Limits string
}

// Pin returns the groups of a pinned proof. With limiting, they limit the memberships of the
// entity. Otherwise they add to them.
func (p PackedProof) Pin(limiting bool) Pin {
	proof := p.Unpack()
	if proof.Pinned && limiting {
		return Pin{proof.Groups, proof.Mount}
	}
	return Pin{Groups: proof.Groups}
}

// Texts is a sequence of texts that is read in place.
type Texts string

// PackTexts is the inverse of Texts.All.
func PackTexts(texts []string) Texts {
	var w packer
	for _, s := range texts {
		w.text(s)
	}
	return Texts(w.String())
}

// All yields the texts.
func (t Texts) All(yield func(string) bool) {
	for r := (unpacker{rest: string(t)}); r.rest != "" && yield(r.text()); {
	}
}

// Pairs is a map of texts that is read in place: keys and values alternate, sorted by key.
type Pairs string

// PackPairs is the inverse of Pairs.All.
func PackPairs(pairs map[string]string) Pairs {
	if len(pairs) == 0 {
		return ""
	}
	var w packer
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		w.text(key)
		w.text(pairs[key])
	}
	return Pairs(w.String())
}

// All yields the keys with their values.
func (p Pairs) All(yield func(key, value string) bool) {
	for r := (unpacker{rest: string(p)}); r.rest != "" && yield(r.text(), r.text()); {
	}
}

// Get returns the value of a key.
func (p Pairs) Get(key string) (string, bool) {
	for k, value := range p.All {
		if k == key {
			return value, true
		}
	}
	return "", false
}
