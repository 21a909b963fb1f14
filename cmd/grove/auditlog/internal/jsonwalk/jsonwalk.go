// Package jsonwalk locates the members of JSON objects without decoding or allocating.
//
// Contract: for valid JSON, the members are those that encoding/json finds, with their names still escaped.
// Text that is cut off fails. Skipped values are checked only for balanced brackets and quotes.
package jsonwalk

import (
	"bytes"
	"encoding/json"
)

// Cursor is a position in a text.
type Cursor struct {
	Text   []byte
	At     int
	Failed bool
}

// peek skips white space, and returns 0 at the end.
func (c *Cursor) peek() byte {
	for ; c.At < len(c.Text); c.At++ {
		if b := c.Text[c.At]; b > ' ' {
			return b
		}
	}
	return 0
}

func (c *Cursor) accept(b byte) bool {
	if c.peek() != b {
		return false
	}
	c.At++
	return true
}

// Object calls member at the value of each member, which member must consume with Value or Object. It
// skips a value that is no object.
func (c *Cursor) Object(member func(name []byte)) {
	if !c.accept('{') {
		c.Value()
		return
	}
	if c.accept('}') {
		return
	}
	for !c.Failed && c.peek() == '"' {
		start, end := c.At, closingQuote(c.Text, c.At)
		if c.At = min(end+1, len(c.Text)); !c.accept(':') {
			break
		}
		if member(c.Text[start+1 : end]); c.accept(',') {
			continue
		}
		c.Failed = c.Failed || !c.accept('}')
		return
	}
	c.Failed = true
}

// Value skips a value, and returns its text.
func (c *Cursor) Value() []byte {
	first := c.peek()
	start := c.At
	switch first {
	case '"':
		end := closingQuote(c.Text, start)
		c.At, c.Failed = min(end+1, len(c.Text)), c.Failed || end == len(c.Text)
	case '{', '[':
		c.skipNested()
	default:
		for c.At < len(c.Text) && c.Text[c.At] > ' ' && c.Text[c.At] != ',' && c.Text[c.At] != '}' {
			c.At++
		}
	}
	c.Failed = c.Failed || c.At == start
	return c.Text[start:c.At]
}

// Unquoted skips a value, and returns its content if it is a string. It allocates only for escapes.
func (c *Cursor) Unquoted() []byte {
	v := c.Value()
	switch {
	case c.Failed || v[0] != '"':
		return nil
	case bytes.IndexByte(v, '\\') < 0:
		return v[1 : len(v)-1]
	}
	var text string
	c.Failed = json.Unmarshal(v, &text) != nil
	return []byte(text)
}

// closingQuote returns the end of the string that starts at a position, or len(text) if it has none.
func closingQuote(text []byte, at int) int {
	for {
		n := bytes.IndexByte(text[at+1:], '"')
		if n < 0 {
			return len(text)
		}
		at += n + 1
		escaped := false
		for i := at - 1; text[i] == '\\'; i-- {
			escaped = !escaped
		}
		if !escaped {
			return at
		}
	}
}

func (c *Cursor) skipNested() {
	text, depth := c.Text, 0
	for at := c.At; at < len(text); at++ {
		switch text[at] {
		case '"':
			at = closingQuote(text, at)
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				c.At = at + 1
				return
			}
		}
	}
	c.At, c.Failed = len(text), true
}
