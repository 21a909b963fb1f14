package core

import (
	"fmt"
	"math"

	"github.com/fxamacker/cbor/v2"
)

// encMode encodes CBOR in the core deterministic form (RFC 8949 §4.2.1): equal values give equal
// bytes.
var encMode = mustEncMode()

// DecMode refuses unknown fields, duplicate keys and indefinite lengths. If a build skipped unknown
// fields, replicas would diverge silently.
var DecMode = mustDecMode()

func mustEncMode() cbor.EncMode {
	m, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	return m
}

func mustDecMode() cbor.DecMode {
	m, err := cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		// A Go string may hold any bytes. The proposer refuses invalid UTF-8.
		UTF8:             cbor.UTF8DecodeInvalid,
		MaxArrayElements: 1 << 20,
		MaxMapPairs:      1 << 20,
		MaxNestedLevels:  16,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}

// EncodeCommand returns the kind and the CBOR body of c. If the CBOR library has encoded the body,
// EncodeCommand decodes it again as a check: a command that cannot be decoded would stop every node,
// and must not be proposed.
func (r *Registry) EncodeCommand(c Command) (Kind, []byte, error) {
	b, isFast, err := marshalCommand(c)
	if err == nil && !isFast {
		if _, err := r.DecodeCommand(c.Kind(), b); err != nil {
			return 0, nil, Errorf(Invalid, "this request cannot be replicated: %v", err)
		}
	}
	return c.Kind(), b, err
}

func marshalCommand(c Command) (body []byte, isFast bool, err error) {
	if f, ok := c.(FastCommand); ok {
		if b, ok := f.AppendFields(make([]byte, 0, 256)); ok {
			return b, true, nil
		}
	}
	if body, err = encMode.Marshal(c); err != nil {
		return nil, false, fmt.Errorf("encoding command kind %d: %w", c.Kind(), err)
	}
	return body, false, nil
}

// DecodeCommand is the inverse of EncodeCommand. An unknown kind or field is an error.
func (r *Registry) DecodeCommand(k Kind, body []byte) (Command, error) {
	return r.decodeInside(math.MaxUint8, k, body)
}

// decodeInside decodes a command that a command of the given layer wraps. It checks the layer first,
// so that nested wrappers cannot exhaust the stack.
func (r *Registry) decodeInside(layer uint8, k Kind, body []byte) (Command, error) {
	c := r.NewCommand(k)
	if c == nil {
		return nil, fmt.Errorf("unknown command kind %d", k)
	}
	if err := checkLayer(layer, c); err != nil {
		return nil, err
	}
	f, isFast := c.(FastCommand)
	if isFast && !readFast(f, string(body)) {
		c, isFast = r.NewCommand(k), false
	}
	if !isFast {
		if err := DecMode.Unmarshal(body, c); err != nil {
			return nil, fmt.Errorf("decoding command kind %d: %w", k, err)
		}
	}
	if d, ok := c.(AfterDecoder); ok {
		return c, d.AfterDecode(r.decodeInside)
	}
	return c, nil
}

func checkLayer(outer uint8, inner Command) error {
	if TraitsOf(inner).Layer >= outer {
		return fmt.Errorf("a command of kind %d cannot be wrapped here", inner.Kind())
	}
	return nil
}

// InnerDecoder returns the command inside of a wrapper of the given layer.
type InnerDecoder func(layer uint8, k Kind, body []byte) (Command, error)

// Enclose puts inner into the wrapper outer. kind and body point to the fields of outer that hold
// the inner command. Enclose does not check that the body can be decoded. EncodeCommand does that
// later, except for a FastCommand, so outer must not be one.
func Enclose(outer AfterDecoder, kind *Kind, body *[]byte, inner Command) (err error) {
	*kind = inner.Kind()
	if *body, _, err = marshalCommand(inner); err != nil {
		return err
	}
	return outer.AfterDecode(func(layer uint8, _ Kind, _ []byte) (Command, error) {
		return inner, checkLayer(layer, inner)
	})
}

// AppendResults appends the CBOR form of rs to dst.
func AppendResults(dst []byte, rs []Result) ([]byte, error) {
	if b, ok := appendFast(dst, rs); ok {
		return b, nil
	}
	b, err := encMode.Marshal(rs)
	if err != nil {
		return nil, fmt.Errorf("encoding results: %w", err)
	}
	return append(dst, b...), nil
}

// DecodeResults is the inverse of AppendResults.
func DecodeResults(b []byte) ([]Result, error) {
	if rs, ok := readFastResults(b); ok {
		return rs, nil
	}
	var rs []Result
	if err := DecMode.Unmarshal(b, &rs); err != nil {
		return nil, fmt.Errorf("decoding results: %w", err)
	}
	return rs, nil
}

// decodeBuffer holds the decoded commands of one entry. It is reused for the next entry, so that
// frequent commands need no allocation. Apply copies everything that it keeps of a command.
type decodeBuffer struct {
	commands []Command
	creates  []CreateToken
	uses     []UseToken
	renews   []RenewToken
	revokes  []RevokeToken
	spends   []SpendBudget
}

// decodeEntry decodes all bodies of an entry before any command is applied, so that a corrupt body
// changes nothing. All texts share one copy of the entry. The commands are valid until reset.
func (b *decodeBuffer) decodeEntry(r *Registry, e Entry, entry []byte) ([]Command, error) {
	text := string(entry)
	for _, g := range e.Groups {
		for _, it := range g.Items {
			c, err := b.decodeItem(r, it, text[it.at:it.at+len(it.Body)])
			if err != nil {
				return nil, err
			}
			b.commands = append(b.commands, c)
		}
	}
	return b.commands, nil
}

// decodeItem decodes one command. text is a copy of its body, which the command may share.
func (b *decodeBuffer) decodeItem(r *Registry, it Item, text string) (Command, error) {
	if f := b.newFastCommand(r, it.Kind); f != nil && readFast(f, text) {
		return f.(Command), nil
	}
	if it.Kind == KindInNamespace {
		if c := new(InNamespace); readFast(c, text) {
			return c, c.AfterDecode(func(layer uint8, k Kind, body []byte) (Command, error) {
				return b.decodeInside(r, layer, k, body)
			})
		}
	}
	return r.DecodeCommand(it.Kind, it.Body)
}

// decodeInside is Registry.decodeInside, but takes a CreateToken, the largest frequent command, from b.
func (b *decodeBuffer) decodeInside(r *Registry, layer uint8, k Kind, body []byte) (Command, error) {
	if k == KindCreateToken {
		if f := b.newFastCommand(r, k); readFast(f, string(body)) {
			return f.(Command), nil
		}
	}
	return r.decodeInside(layer, k, body)
}

// newFastCommand returns an empty command of a frequent kind, nil for any other kind.
func (b *decodeBuffer) newFastCommand(r *Registry, k Kind) FastCommand {
	switch k {
	case KindCreateToken:
		b.creates = append(b.creates, CreateToken{})
		return &b.creates[len(b.creates)-1]
	case KindUseToken:
		b.uses = append(b.uses, UseToken{})
		return &b.uses[len(b.uses)-1]
	case KindRenewToken:
		b.renews = append(b.renews, RenewToken{})
		return &b.renews[len(b.renews)-1]
	case KindRevokeToken:
		b.revokes = append(b.revokes, RevokeToken{})
		return &b.revokes[len(b.revokes)-1]
	case KindSpendBudget:
		b.spends = append(b.spends, SpendBudget{})
		return &b.spends[len(b.spends)-1]
	}
	if TraitsOf(r.commands[k]).CopiesTexts {
		return r.NewCommand(k).(FastCommand)
	}
	return nil
}

// reset releases the memory that the commands refer to.
func (b *decodeBuffer) reset() {
	*b = decodeBuffer{
		emptied(b.commands), emptied(b.creates), emptied(b.uses), emptied(b.renews), emptied(b.revokes), emptied(b.spends),
	}
}

func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}
