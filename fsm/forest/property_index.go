package forest

import "sort"

// indexStride is the number of entries that a search in a long list reads one by one.
const indexStride = 8

// propertyIndex holds offsets into the encoding of properties that have long lists. Every request
// evaluates the filters of all locks, and a holder can give a token many policies and metadata
// keys, so a condition must not read all of them.
type propertyIndex struct {
	policies, meta     []uint32 // offsets of every indexStride-th entry; nil if a list is not sorted
	name, cidrs, login int      // offsets
}

// newPropertyIndex returns nil if p is small.
func newPropertyIndex(p *properties) *propertyIndex {
	policies, meta := p.policies(), p.meta()
	if policies.count+meta.count <= indexStride && len(p.text) <= 32*indexStride {
		return nil
	}
	return &propertyIndex{
		policies: policies.sample(), meta: meta.sample(), name: policies.end(), cidrs: meta.end(),
		login: p.login().offset,
	}
}

// textList is a list in the encoding of properties. An entry is a key, or a key and its value.
type textList struct {
	data   string
	offset int // of the first entry
	count  uint64
	values uint64   // 1 if the entries have values
	index  []uint32 // may be nil
}

func listAt(data string, offset int, values uint64) textList {
	count, offset := uvarintAt(data, offset)
	return textList{data: data, offset: offset, count: count, values: values}
}

func (l textList) end() int { return skipTexts(l.data, l.offset, l.count*(1+l.values)) }

// any reports whether one of the keys satisfies the predicate.
func (l textList) any(match func(string) bool) bool {
	for offset := l.offset; l.count > 0; l.count-- {
		key, next := textAt(l.data, offset)
		if match(key) {
			return true
		}
		offset = skipTexts(l.data, next, l.values)
	}
	return false
}

// find searches for a key, and returns the offset after it, where its value begins if it has one.
func (l textList) find(key string) (next int, found bool) {
	if l.index != nil {
		i := sort.Search(len(l.index), func(i int) bool {
			own, _ := textAt(l.data, int(l.index[i]))
			return own > key
		}) - 1
		if i < 0 {
			return 0, false
		}
		l.offset, l.count = int(l.index[i]), min(indexStride, l.count-uint64(i)*indexStride)
	}
	for offset := l.offset; l.count > 0; l.count-- {
		own, next := textAt(l.data, offset)
		if own == key {
			return next, true
		}
		offset = skipTexts(l.data, next, l.values)
	}
	return 0, false
}

// sample returns the offset of every indexStride-th entry, or nil if the list is short or not
// sorted.
func (l textList) sample() (offsets []uint32) {
	previous := ""
	for i, offset := uint64(0), l.offset; i < l.count && l.count > indexStride; i++ {
		key, next := textAt(l.data, offset)
		if key < previous {
			return nil
		}
		if i%indexStride == 0 {
			offsets = append(offsets, uint32(offset))
		}
		previous, offset = key, skipTexts(l.data, next, l.values)
	}
	return offsets
}

func (p *properties) policies() textList {
	l := listAt(p.text, skipTexts(p.text, flagBytes, 1), 0)
	if p.index != nil {
		l.index = p.index.policies
	}
	return l
}

// afterPolicies returns a decoder whose next text is the display name.
func (p *properties) afterPolicies() decoder {
	if p.index != nil {
		return decoder{p.text, p.index.name}
	}
	return decoder{p.text, p.policies().end()}
}

func (p *properties) meta() textList {
	l := listAt(p.text, skipTexts(p.text, p.afterPolicies().offset, 2), 1) // display name, role
	if p.index != nil {
		l.index = p.index.meta
	}
	return l
}

func (p *properties) cidrs() textList {
	if p.index != nil {
		return listAt(p.text, p.index.cidrs, 0)
	}
	return listAt(p.text, p.meta().end(), 0)
}

// login returns a decoder that stands at the login. Without a login, the decoder is at its end.
func (p *properties) login() decoder {
	if p.text[1]&typeFlagLogin == 0 { // every request asks, so this case skips no texts
		text := p.withoutBudget()
		return decoder{text, len(text)}
	}
	if p.index != nil {
		return decoder{p.withoutBudget(), p.index.login}
	}
	d := p.afterFullName()
	if p.hasConstraints() {
		d.text()
	}
	return d
}

// afterFullName returns a decoder whose next text holds the constraints, if there are any.
func (p *properties) afterFullName() decoder {
	d := p.afterHint()
	if p.text[0]&flagFullName != 0 {
		d.text()
	}
	return d
}

// afterHint returns a decoder whose next text is the full name, if there is one.
func (p *properties) afterHint() decoder {
	d := p.afterInherited()
	if p.text[0]&flagHint != 0 {
		d.text()
	}
	return d
}

// inheritedMeta returns the inherited metadata. If there is none, it returns an empty list at the
// offset of the next part.
func (p *properties) inheritedMeta() textList {
	d := p.afterUses()
	if p.text[0]&flagLimits != 0 {
		d.text()
	}
	if p.text[0]&flagInherited == 0 {
		return textList{data: p.text, offset: d.offset}
	}
	return listAt(p.text, skipTexts(p.text, d.offset, 1), 1) // display name
}

// afterInherited returns a decoder whose next text is the hint, if there is one.
func (p *properties) afterInherited() decoder {
	return decoder{p.withoutBudget(), p.inheritedMeta().end()}
}

// hasLogin is token.Record.FromLogin without decoding the record.
func (p *properties) hasLogin() bool {
	d := p.login()
	return !d.done() && d.text() != ""
}
