package kv

import "github.com/tokengrove/grove/fsm/internal/paged"

// Row is one entry of a Table, and the form in which a snapshot stores it.
type Row struct {
	Key, Header, Payload string
}

type change = paged.Change

func put(r Row) change         { return change{Row: paged.Row(r)} }
func remove(key string) change { return change{Row: paged.Row{Key: key}, Remove: true} }

// pages is a paged.Map that counts the Usage of its rows.
type pages struct {
	byKey paged.Map
	usage Usage
}

func (p *pages) count(r paged.Row, factor int) { p.usage.add((*Row)(&r), factor) }

func (p *pages) get(key []byte) (Row, bool) {
	r, ok := p.byKey.Get(string(key))
	return Row(r), ok
}

func (p *pages) from(key string, yield func(Row) bool) {
	p.byKey.From(key, func(r paged.Row) bool { return yield(Row(r)) })
}

func (p *pages) update(changes ...change) { p.byKey.Update(changes, p.count) }

func (p *pages) removeRange(from, to string) { p.byKey.RemoveRange(from, to, p.count) }
