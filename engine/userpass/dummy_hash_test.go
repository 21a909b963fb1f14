package userpass

import (
	"errors"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// bcrypt refuses a malformed hash without any work, which would reveal that the user is unknown.
func TestUnknownUsersCostAWholeComparison(t *testing.T) {
	hash := New().(*method).dummyHash()
	if cost, err := bcrypt.Cost(hash); err != nil || cost != bcrypt.DefaultCost {
		t.Errorf("got the cost %d and the error %v, want %d", cost, err, bcrypt.DefaultCost)
	}
	if err := bcrypt.CompareHashAndPassword(hash, []byte("pw")); !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
		t.Errorf("got %v, want a mismatch", err)
	}
}
