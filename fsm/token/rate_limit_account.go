package token

import "maps"

// Account names the holder for which rate limits count the requests of a token.
type Account struct {
	// Token is the nearest issued token, and Tree the top of its tree. Each is "" if the token stands
	// for itself.
	Token, Tree Accessor
	// Meta replaces values of the token's metadata. An empty value hides its key.
	Meta map[string]string
}

// PackedAccount is the stored form of an Account, "" for the zero value. The layout is on disk and on
// the wire, and has the elements of PackedLimits:
//
//	account = token (text) | tree (text) | { key (text) | value (text) }
type PackedAccount string

// Pack returns the stored form of a.
func (a Account) Pack() PackedAccount {
	if a.Token == "" && a.Tree == "" && len(a.Meta) == 0 {
		return ""
	}
	var w packer
	w.text(string(a.Token))
	w.text(string(a.Tree))
	for _, p := range AppendPairs(nil, a.Meta) {
		w.text(p.Key)
		w.text(p.Value)
	}
	return PackedAccount(w.String())
}

// Holders returns Account.Token and Account.Tree. It does not allocate.
func (p PackedAccount) Holders() (token, tree Accessor) {
	r := unpacker{rest: string(p)}
	return Accessor(r.text()), Accessor(r.text())
}

// Apply returns meta with the replacements of Account.Meta. It does not modify meta.
func (p PackedAccount) Apply(meta map[string]string) map[string]string {
	r := unpacker{rest: string(p)}
	r.text() // token
	r.text() // tree
	if r.rest == "" {
		return meta
	}
	replaced := map[string]string{}
	maps.Copy(replaced, meta)
	for r.rest != "" {
		key := r.text()
		replaced[key] = r.text()
	}
	return replaced
}
