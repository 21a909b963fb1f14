package forest

import (
	"encoding/binary"
	"hash/maphash"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// properties are the encoded immutable fields of a token. Tokens with equal fields share them:
//
//	flags byte | type byte | long accessor | policies | display name | role | meta |
//	CIDRs | varint TTL | varint explicit max | varint period | uvarint uses | limits | inherited |
//	hint | full name | constraints | login
//
// The parts from limits to login are present if their flags are set. inherited consists of a
// display name and meta. For the login, see appendLogin. Texts and lists start with their length
// as a uvarint. meta is a list of keys and values, sorted by key. The encoding is never on disk.
// The ID of a budget follows at the very end; see flagBudget.
type properties struct {
	text   string
	tokens uint32 // reference count
	labels bloomFilter
	index  *propertyIndex // nil for most
}

// The bits of the flags byte.
const (
	flagRenewable = 1 << 0
	flagSettled   = 1 << 1
	flagInherited = 1 << 2
	flagLimits    = 1 << 3
	flagHint      = 1 << 5

	flagTrackUsage = 1 << 6
	flagFullName   = 1 << 7
)

// These flags are in the type byte, because the flags byte is full.
const (
	typeFlagLogin       = 1 << 6
	typeFlagConstraints = 1 << 7
	typeFlags           = typeFlagLogin | typeFlagConstraints
)

// LargeProperties is the size in bytes above which the properties of a token count as large.
// Typical tokens are much smaller.
const LargeProperties = 1024

// propertyTable interns properties.
type propertyTable struct {
	arena[properties]
	excess    int // see Forest.ExcessBytes
	textBytes int // of all texts and their indexes
	byText    index
	seed      maphash.Seed
	scratch   []byte
	last      uint32 // the result of the last intern; that slot may be free by now
}

func (t *propertyTable) at(i uint32) *properties   { return itemAt(&t.arena, i) }
func (t *propertyTable) edit(i uint32) *properties { return editItem(&t.arena, i) }

// init prepares an empty table. The seed is random, like that of a Go map, so that an attacker
// cannot cause collisions with chosen metadata. It affects only the slots, which are not
// observable.
func (t *propertyTable) init() {
	t.arena = newArena[properties]()
	t.seed = maphash.MakeSeed()
	t.byText = newIndex(func(i uint32) uint64 { return maphash.String(t.seed, t.at(i).text) })
}

// acquire interns the properties of rec and increments their reference count.
func (t *propertyTable) acquire(rec *token.Record) (i uint32, ttlOmitted bool) {
	t.scratch, ttlOmitted = encodeProperties(t.scratch[:0], rec)
	i = t.intern(t.scratch, func() bloomFilter { return labelsOf(rec) })
	t.edit(i).tokens++
	return i, ttlOmitted
}

// intern returns the properties with that encoding, and adds them if necessary. The caller increments
// their reference count. labels is nil for a text that no filter reads, such as an origin.
func (t *propertyTable) intern(text []byte, labels func() bloomFilter) uint32 {
	if hasItem(&t.arena, t.last) && t.at(t.last).text == string(text) { // consecutive calls often repeat a text
		return t.last
	}
	h := maphash.Bytes(t.seed, text)
	i := t.byText.find(h, func(i uint32) bool { return t.at(i).text == string(text) })
	if i == 0 {
		i = allocItem(&t.arena)
		p := t.edit(i)
		*p = properties{text: string(text)}
		if labels != nil {
			p.labels = labels()
			p.index = newPropertyIndex(p)
		}
		t.textBytes += len(text) + p.index.size()
		t.excess += excess(len(text))
		t.byText.add(h, i)
	}
	t.last = i
	return i
}

// encodeProperties appends the properties of rec to b. It omits the TTL, so tokens that differ only in
// their TTLs share their properties. Large properties keep the TTL: omitting it would change
// ExcessBytes, on which replicated results depend.
func encodeProperties(b []byte, rec *token.Record) (_ []byte, ttlOmitted bool) {
	start := len(b)
	// Try the encoding without the TTL, unless the metadata alone makes the properties large: each
	// pair takes at least two bytes. Encoding twice would sort thousands of keys twice, and delay
	// all other writes.
	if 2*len(rec.Meta) <= LargeProperties {
		b = appendBudget(appendProperties(b, rec, 0), rec.Budget)
		if len(b)-start+binary.MaxVarintLen64 <= LargeProperties {
			return b, true
		}
	}
	return appendBudget(appendProperties(b[:start], rec, rec.TTL), rec.Budget), false
}

// release decrements the reference count and frees unused properties.
func (t *propertyTable) release(i uint32) {
	p := t.edit(i)
	p.tokens--
	if p.tokens == 0 {
		t.byText.remove(maphash.String(t.seed, p.text), i)
		t.textBytes -= len(p.text) + p.index.size()
		t.excess -= excess(len(p.text))
		freeItem(&t.arena, i)
	}
}

func excess(size int) int { return max(0, size-LargeProperties) }

// ExcessBytes returns the total size by which properties (metadata, policies and other texts)
// exceed LargeProperties. Each distinct set counts once.
func (f *Forest) ExcessBytes() int { return f.properties.excess }

func appendProperties(b []byte, rec *token.Record, ttl time.Duration) []byte {
	flags := bit(rec.Renewable)*flagRenewable | bit(rec.Settled)*flagSettled | bit(rec.Inherited != nil)*flagInherited
	flags |= bit(rec.Limits != "") * flagLimits
	flags |= bit(rec.Budget != 0) * flagBudget
	flags |= bit(rec.Hint != "") * flagHint
	flags |= bit(rec.TrackUsage) * flagTrackUsage
	flags |= bit(rec.FullName != "") * flagFullName
	hasLogin := rec.Login != (token.Login{Origin: rec.Login.Origin}) // see originTable
	moreFlags := bit(hasLogin)*typeFlagLogin | bit(rec.Constraints != "")*typeFlagConstraints
	b = append(b, byte(flags), byte(rec.Type)|byte(moreFlags))
	long := ""
	if len(rec.Accessor) > token.AccessorLength {
		long = string(rec.Accessor)
	}
	b = appendText(b, long)
	b = appendTexts(b, rec.Policies)
	b = appendText(b, rec.DisplayName)
	b = appendText(b, rec.Role)
	b = appendPairs(b, rec.Meta)
	b = appendTexts(b, rec.BoundCIDRs)
	b = binary.AppendVarint(b, int64(ttl))
	b = binary.AppendVarint(b, int64(rec.ExplicitMax))
	b = binary.AppendVarint(b, int64(rec.Period))
	b = binary.AppendUvarint(b, uint64(rec.NumUses))
	if rec.Limits != "" {
		b = appendText(b, string(rec.Limits))
	}
	if rec.Inherited != nil {
		b = appendPairs(appendText(b, rec.Inherited.DisplayName), rec.Inherited.Meta)
	}
	if rec.Hint != "" {
		b = appendText(b, string(rec.Hint))
	}
	if rec.FullName != "" {
		b = appendText(b, rec.FullName)
	}
	if rec.Constraints != "" {
		b = appendText(b, string(rec.Constraints))
	}
	if !hasLogin {
		return b
	}
	return appendLogin(b, &rec.Login)
}

// appendLogin appends the texts of a login. It always writes the first three. Of the others, it
// omits the trailing empty ones.
func appendLogin(b []byte, l *token.Login) []byte {
	const mark = "b"
	texts := [...]string{
		l.Mount, l.Entity, l.Data, l.Creators, string(l.Proof), l.Issuers, string(l.Account),
		mark[:bit(l.Bound)], mark[:bit(l.NamedOnly)],
	}
	n := len(texts)
	for n > 3 && texts[n-1] == "" {
		n--
	}
	for _, s := range texts[:n] {
		b = appendText(b, s)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendTexts(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, s := range list {
		b = appendText(b, s)
	}
	return b
}

func appendPairs(b []byte, pairs map[string]string) []byte {
	b = binary.AppendUvarint(b, uint64(len(pairs)))
	if len(pairs) > 0 {
		for _, p := range token.AppendPairs(make([]token.Pair, 0, token.FewPairs), pairs) {
			b = appendText(appendText(b, p.Key), p.Value)
		}
	}
	return b
}

// copyTo decodes the properties into rec; the strings share the memory of the encoding,
// which never changes.
func (p *properties) copyTo(rec *token.Record) {
	rec.Budget = p.budget()
	d := decoder{data: p.withoutBudget()}
	flags := d.byte()
	rec.Renewable, rec.Settled = flags&flagRenewable != 0, flags&flagSettled != 0
	rec.TrackUsage = flags&flagTrackUsage != 0
	rec.Type = token.Type(d.byte() &^ typeFlags)
	if long := d.text(); long != "" {
		rec.Accessor = token.Accessor(long)
	}
	rec.Policies = d.texts()
	rec.DisplayName = d.text()
	rec.Role = d.text()
	rec.Meta = d.pairs()
	rec.BoundCIDRs = d.texts()
	rec.TTL = time.Duration(d.varint())
	rec.ExplicitMax = time.Duration(d.varint())
	rec.Period = time.Duration(d.varint())
	rec.NumUses = uint32(d.uvarint())
	if flags&flagLimits != 0 {
		rec.Limits = token.PackedLimits(d.text())
	}
	if flags&flagInherited != 0 {
		rec.Inherited = &token.Inherited{DisplayName: d.text(), Meta: d.pairs()}
	}
	if flags&flagHint != 0 {
		rec.Hint = token.Hint(d.text())
	}
	if flags&flagFullName != 0 {
		rec.FullName = d.text()
	}
	if p.hasConstraints() {
		rec.Constraints = token.PackedConstraints(d.text())
	}
	rec.Login = d.login()
}

// longAccessor returns the accessor if it does not fit into a detail, and otherwise "".
func (p *properties) longAccessor() string {
	d := decoder{p.text, flagBytes}
	return d.text()
}

func (p *properties) settled() bool { return p.text[0]&flagSettled != 0 }

func (p *properties) hasRole() bool {
	policies, offset := uvarintAt(p.text, skipTexts(p.text, flagBytes, 1))
	role, _ := textAt(p.text, skipTexts(p.text, offset, policies+1)) // display name
	return role != ""
}

// hasPolicy reports whether name is one of the policies.
func (p *properties) hasPolicy(name string) bool {
	_, found := p.policies().find(name)
	return found
}

// anyPolicy reports whether one of the policies satisfies the predicate.
func (p *properties) anyPolicy(match func(string) bool) bool { return p.policies().any(match) }

// encodedPolicies returns the part of the encoding that holds the list of policies.
func (p *properties) encodedPolicies() string {
	return p.text[skipTexts(p.text, flagBytes, 1):p.afterPolicies().offset]
}

// prefetch loads the start of each encoding into the processor's cache. Encodings are scattered
// over the heap. In this short loop the cache misses overlap; a decoder would wait for each one.
// The result only keeps the compiler from removing the loads.
//
//go:noinline
func prefetch(table *frozenArena[properties], indexes []uint32) (sum byte) {
	const cacheLine = 64
	for _, i := range indexes {
		text := table.at(i).text
		sum += text[0] + text[min(len(text)-1, cacheLine)]
	}
	return sum
}

// decoder reads the output of appendProperties. It gets no other input and does not validate.
type decoder struct {
	data   string
	offset int
}

// flagBytes is the offset of the first text in an encoding.
const flagBytes = 2

func (d *decoder) done() bool { return d.offset == len(d.data) }

func (d *decoder) byte() byte {
	d.offset++
	return d.data[d.offset-1]
}

func (d *decoder) uvarint() (v uint64) {
	v, d.offset = uvarintAt(d.data, d.offset)
	return v
}

func (d *decoder) varint() int64 {
	u := d.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

func (d *decoder) text() (s string) {
	s, d.offset = textAt(d.data, d.offset)
	return s
}

// login reads the optional end of an encoding.
func (d *decoder) login() (l token.Login) {
	if !d.done() {
		l.Mount, l.Entity, l.Data = d.text(), d.text(), d.text()
	}
	if !d.done() {
		l.Creators, l.Proof = d.text(), token.PackedProof(d.optionalText())
	}
	if !d.done() {
		l.Issuers, l.Account, l.Bound = d.text(), token.PackedAccount(d.optionalText()), d.optionalText() != ""
		l.NamedOnly = d.optionalText() != ""
	}
	return l
}

func (d *decoder) optionalText() string {
	if d.done() {
		return ""
	}
	return d.text()
}

func (d *decoder) texts() []string {
	n := d.uvarint()
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = d.text()
	}
	return list
}

func (d *decoder) pairs() map[string]string {
	n := d.uvarint()
	if n == 0 {
		return nil
	}
	pairs := make(map[string]string, n)
	for range n {
		k := d.text()
		pairs[k] = d.text()
	}
	return pairs
}

// uvarintAt returns the number at an offset, and the offset after it. Scans use uvarintAt and
// textAt instead of a decoder, whose offset the compiler does not keep in a register.
func uvarintAt(data string, offset int) (v uint64, next int) {
	for shift := 0; ; shift += 7 {
		c := data[offset]
		offset++
		v |= uint64(c&0x7f) << (shift & 63)
		if c < 0x80 {
			return v, offset
		}
	}
}

// textAt returns the text at an offset, and the offset after it.
func textAt(data string, offset int) (text string, next int) {
	n, offset := uvarintAt(data, offset)
	return data[offset:][:n], offset + int(n)
}

// skipTexts returns the offset after count texts.
func skipTexts(data string, offset int, count uint64) int {
	for range count {
		if n := data[offset]; n < 0x80 {
			offset += 1 + int(n)
		} else {
			_, offset = textAt(data, offset)
		}
	}
	return offset
}
