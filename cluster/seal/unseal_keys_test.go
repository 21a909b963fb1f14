package seal

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func newRecipient(t *testing.T, fill byte) (secret []byte, r Recipient) {
	t.Helper()
	secret = bytes.Repeat([]byte{fill}, 32)
	r, err := NewRecipient(secret, 1, []fsm.ShareFingerprint{{fill}})
	if err != nil {
		t.Fatal(err)
	}
	return secret, r
}

func envelopeFor(t *testing.T, recipients ...Recipient) *Envelope {
	t.Helper()
	k := NewShamirKeeper(nil, rand.Reader)
	if err := k.WrapFor(recipients...); err != nil {
		t.Fatal(err)
	}
	e, err := k.Seal("test", []byte("content"))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestThePublicKeyAloneMakesNoEnvelope(t *testing.T) {
	secret, genuine := newRecipient(t, 1)
	_, stranger := newRecipient(t, 2)
	forged := envelopeFor(t, Recipient{Keys: genuine.Keys}, stranger)
	spliced, w := *forged, forged.wrapping()
	w.Recipients = envelopeFor(t, genuine).wrapping().Recipients
	spliced.WrappedKey, _ = json.Marshal(w) // plain data always encodes
	for name, e := range map[string]*Envelope{"a list of its own": forged, "the genuine list": &spliced} {
		k := NewShamirKeeper(nil, rand.Reader)
		if err := k.UnsealWith(secret, e); !errors.Is(err, errForgedEnvelope) || k.HasKey() {
			t.Errorf("with %s: got %v, want %v", name, err, errForgedEnvelope)
		}
	}
}

func TestKeysAddedToAnEnvelopeGetNoLaterKey(t *testing.T) {
	secret, genuine := newRecipient(t, 1)
	stagedSecret, staged := newRecipient(t, 2)
	strangerSecret, stranger := newRecipient(t, 3)
	e := envelopeFor(t, genuine, staged)
	w := e.wrapping()
	w.Copies = append(w.Copies, wrappedCopy{Keys: stranger.Keys})
	e.WrappedKey, _ = json.Marshal(w) // plain data always encodes

	k := NewShamirKeeper(nil, rand.Reader)
	if err := errors.Join(k.UnsealWith(secret, e), k.Renew(t.Context())); err != nil {
		t.Fatal(err)
	}
	later, err := k.Seal("test", nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.UnsealWith(strangerSecret, later); err == nil {
		t.Error("the added keys open the renewed envelope, want a refusal")
	}
	if err := k.UnsealWith(stagedSecret, later); err != nil {
		t.Errorf("the staged keys: got %v, want them to open the renewed envelope", err)
	}
}
