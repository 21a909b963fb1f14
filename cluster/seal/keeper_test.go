package seal

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"testing"
)

// fakeService is a key service that can lose the right to decrypt.
type fakeService struct {
	key         Key
	encryptOnly bool
}

func (*fakeService) Type() string { return "fake" }

func (s *fakeService) Wrap(_ context.Context, plain []byte) ([]byte, error) {
	return sealInto(nil, s.key.cipher(), rand.Reader, plain, nil)
}

func (s *fakeService) Unwrap(_ context.Context, wrapped []byte) ([]byte, error) {
	if s.encryptOnly {
		return nil, errors.New("permission denied")
	}
	return openFrom(s.key.cipher(), wrapped, nil)
}

func renewedKeeper(t *testing.T, s Service) *Keeper {
	t.Helper()
	k := NewKeeper(s, nil, rand.Reader)
	if err := k.Renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	return k
}

func TestSealedFile(t *testing.T) {
	t.Parallel()
	old, next, content := &fakeService{key: Key{1}}, &fakeService{key: Key{2}}, []byte("content")
	file, err := renewedKeeper(t, old).SealFile("purpose", content)
	if err != nil || bytes.Contains(file, content) {
		t.Fatalf("got %s, %v, want an encrypted file", file, err)
	}
	e := EnvelopeOf(file)
	if got, err := NewKeeper(next, []Service{old}, rand.Reader).Open(t.Context(), "purpose", e); err != nil || !bytes.Equal(got, content) {
		t.Errorf("with a disabled seal of the same type: got %q, %v, want %q", got, err, content)
	}
	var failure *ServiceError
	if _, err := NewKeeper(next, nil, rand.Reader).Open(t.Context(), "purpose", e); !errors.As(err, &failure) {
		t.Errorf("with another key: got %v, want a ServiceError", err)
	}
	if _, err := NewKeeper(old, nil, rand.Reader).Open(t.Context(), "other", e); err == nil || errors.As(err, &failure) {
		t.Errorf("for another purpose: got %v, want an error that is not retried", err)
	}
	if _, err := new(Keeper).Open(t.Context(), "purpose", e); !errors.Is(err, ErrNoService) {
		t.Errorf("without a seal: got %v, want %v", err, ErrNoService)
	}
}

func TestRenewNeedsTheRightToDecrypt(t *testing.T) {
	t.Parallel()
	k := NewKeeper(&fakeService{key: Key{1}, encryptOnly: true}, nil, rand.Reader)
	if err := k.Renew(t.Context()); err == nil || k.HasKey() {
		t.Errorf("got %v and HasKey = %t, want an error and no key", err, k.HasKey())
	}
}

func FuzzSealedFile(f *testing.F) {
	f.Add([]byte(`{"format_version": 2, "seal": {"type": "fake", "wrapped_key": "AAAA", "data": "AAAA"}}`))
	f.Add([]byte(`{"format_version": 2, "seal": null}`))
	f.Fuzz(func(t *testing.T, file []byte) {
		if e := EnvelopeOf(file); e != nil {
			if _, err := NewKeeper(&fakeService{key: Key{1}}, nil, rand.Reader).Open(t.Context(), "purpose", e); err == nil {
				t.Errorf("%q opens, want an error", file)
			}
		}
	})
}

// wrongOnce is a key service whose next answer is a wrong key.
type wrongOnce struct {
	*fakeService
	answered bool
}

func (s *wrongOnce) Unwrap(ctx context.Context, wrapped []byte) ([]byte, error) {
	if !s.answered {
		s.answered = true
		return make([]byte, KeyLength), nil
	}
	return s.fakeService.Unwrap(ctx, wrapped)
}

func TestOneWrongAnswerIsNoDamage(t *testing.T) {
	t.Parallel()
	service := &fakeService{key: Key{1}}
	e, err := renewedKeeper(t, service).Seal("purpose", []byte("content"))
	if err != nil {
		t.Fatal(err)
	}
	k := NewKeeper(&wrongOnce{fakeService: service}, nil, rand.Reader)
	if _, err := k.Unseal(t.Context(), "purpose", e); !errors.As(err, new(*ServiceError)) {
		t.Errorf("with a wrong answer: got %v, want a ServiceError", err)
	}
	if _, err := k.Unseal(t.Context(), "purpose", e); err != nil {
		t.Errorf("with the right answer: got %v, want the content", err)
	}
}

func TestCheckFindsAWithdrawnRightAndAReplacedKey(t *testing.T) {
	t.Parallel()
	service := &fakeService{key: Key{1}}
	k := renewedKeeper(t, service)
	for _, state := range []fakeService{{key: Key{1}}, {key: Key{1}, encryptOnly: true}, {key: Key{2}}, {key: Key{1}}} {
		*service = state
		_, err := k.Check(t.Context())
		if want := state != (fakeService{key: Key{1}}); errors.As(err, new(*ServiceError)) != want {
			t.Errorf("with %+v: got %v, want a failure: %v", state, err, want)
		}
	}
}
