package fsmtest

import (
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/mfa"
)

var testTOTP = mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: 30 * time.Second, Skew: 1}

func (b *Fixture) PutMFAMethod(id string) *loginmfa.PutMFAMethod {
	return &loginmfa.PutMFAMethod{Caller: b.As(b.Root), Method: mfa.Method{ID: id, Issuer: "test", Parameters: testTOTP, KeySize: 20, MaxAttempts: 2}}
}

// AddMFAEntity creates an entity, and returns its ID.
func (b *Fixture) AddMFAEntity(n byte) string {
	id := identity.ID{0xfa, n}
	b.ApplyEntry(&entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: id, Create: true}})
	return id.String()
}

func (b *Fixture) AddMFASecret(entity, id string) *loginmfa.AddMFASecret {
	return &loginmfa.AddMFASecret{Caller: b.As(b.Root), Secret: mfa.Secret{Method: "m", Entity: entity, ID: id, SealedKey: []byte("sealed"), Parameters: testTOTP}}
}

// VerifyMFA returns the command for a new login with a passcode of the method "m".
func (b *Fixture) VerifyMFA(entity, secret string, step mfa.Step) *loginmfa.VerifyMFA {
	b.Next++
	return &loginmfa.VerifyMFA{
		Request: loginmfa.MFARequest{Nonce: [16]byte{b.Next}, Deadline: b.At.Add(time.Minute)}, Entity: entity,
		Attempts: []loginmfa.MFAAttempt{{Method: "m", SecretID: secret, Step: step}}, Constraints: [][]string{{"m"}},
	}
}
