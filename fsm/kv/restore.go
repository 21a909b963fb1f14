package kv

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/paged"
)

// Rows yields all rows in the order of their keys.
func (t Table) Rows(yield func(Row) bool) { t.rows.from("", yield) }

// Builder makes a Table from the rows of a snapshot. The zero Builder is empty.
type Builder struct {
	Config  Settings
	batch   batch
	lastKey string
}

// Add adds the next row. The keys must ascend.
func (b *Builder) Add(r Row) error {
	if _, number := splitKey(r.Key); r.Key <= b.lastKey || number != "" && len(number) != numberBytes {
		return fmt.Errorf("row %q of a secret after row %q", r.Key, b.lastKey)
	}
	b.lastKey = r.Key
	b.batch.add(put(r))
	return nil
}

// Table returns the table of all rows so far. Check verifies it.
func (b *Builder) Table() Table { return Table{b.Config, b.batch.finish()} }

// Check verifies that all rows are canonical and counted, and that each secret has exactly the
// versions and the custom metadata that its row announces.
func (t Table) Check() (err error) {
	var c checker
	t.Rows(func(r Row) bool {
		err = c.add(&r)
		return err == nil
	})
	switch {
	case err != nil:
		return err
	case c.incomplete():
		return fmt.Errorf("secret %q lacks version %d", c.name, c.next)
	case c.usage != t.rows.usage || c.large != t.rows.byKey.LargeLen():
		return fmt.Errorf("the rows have %+v and %d large payloads, counted %+v and %d",
			c.usage, c.large, t.rows.usage, t.rows.byKey.LargeLen())
	}
	return nil
}

// checker holds the state of Check between two rows.
type checker struct {
	name   string
	secret Secret
	next   uint64 // the number of the row that must follow
	usage  Usage
	large  int
}

func (c *checker) incomplete() bool { return c.name != "" && c.next <= c.secret.Current }

func (c *checker) add(r *Row) error {
	c.usage.add(r, 1)
	if len(r.Payload) > paged.MaxInline {
		c.large++
	}
	name, number := splitKey(r.Key)
	if number == "" {
		return c.addSecret(name, r)
	}
	v := decodeVersion(r)
	switch {
	case name != c.name || v.Number != c.next || !c.incomplete():
		return fmt.Errorf("version %d of secret %q is unexpected", v.Number, name)
	case !v.isCanonical(name, r):
		return fmt.Errorf("version %d of secret %q is damaged", v.Number, name)
	}
	c.next = max(c.next+1, c.secret.first())
	return nil
}

// isCanonical reports whether v is valid, and r is its row.
func (v *Version) isCanonical(name string, r *Row) bool {
	return v.row(name) == *r && v.Destroyed == (v.Sealed == "") && v.Destroyed == (len(v.Binding) != BindingBytes)
}

func (c *checker) addSecret(name string, r *Row) error {
	s := decodeSecret(r)
	switch {
	case c.incomplete():
		return fmt.Errorf("secret %q lacks version %d", c.name, c.next)
	case name <= c.name || CheckName(name) != nil || s.row(name) != *r || s.Oldest > s.Current || r.Payload != "":
		return fmt.Errorf("secret %q is damaged", name)
	}
	c.name, c.secret, c.next = name, s, s.first()
	if s.HasCustomMetadata {
		c.next = CustomMetadata
	}
	return nil
}

// Differences yields each name whose secret differs between t and other, with the sides that have it.
func (t Table) Differences(other Table, yield func(name string, inT, inOther bool)) {
	last := ""
	t.Rows(func(r Row) bool {
		name, _ := splitKey(r.Key)
		if same, _ := other.rows.get([]byte(r.Key)); name != last && same.Header != r.Header {
			_, inOther := other.Secret(name)
			last = name
			yield(strings.Clone(name), true, inOther)
		}
		return true
	})
	other.ListRecursively("", "", func(name string) bool {
		if _, inT := t.Secret(name); !inT {
			yield(strings.Clone(name), false, true)
		}
		return true
	})
}
