package pki

import (
	"bytes"
	"context"
	"iter"

	"github.com/tokengrove/grove/engine"
)

// maxFailedChecks bounds the signatures that one request checks in vain. A certificate whose key ID leads
// to no parent is checked against each issuer with the right subject, because key IDs are only hints.
// One certificate never reaches the bound, and neither does a mount with 100 issuers.
const maxFailedChecks = 10_000

// issuerIndex finds the issuers that may have signed a certificate.
type issuerIndex struct {
	bySubject map[string][]*issuer
	byKeyID   map[subjectAndKeyID][]*issuer
}

type subjectAndKeyID struct{ subject, keyID string }

func newIssuerIndex(issuers []*issuer) issuerIndex {
	x := issuerIndex{map[string][]*issuer{}, map[subjectAndKeyID][]*issuer{}}
	for _, i := range issuers {
		name := subjectAndKeyID{string(i.cert.RawSubject), string(i.cert.SubjectKeyId)}
		x.bySubject[name.subject] = append(x.bySubject[name.subject], i)
		x.byKeyID[name] = append(x.byKeyID[name], i)
	}
	return x
}

// candidates yields the possible parents of an issuer, the likely ones first. A new issuer may be its own.
func (x issuerIndex) candidates(child *issuer, isNew bool) iter.Seq[*issuer] {
	c := child.cert
	return func(yield func(*issuer) bool) {
		if isNew && bytes.Equal(c.RawIssuer, c.RawSubject) && !yield(child) {
			return
		}
		for _, i := range x.byKeyID[subjectAndKeyID{string(c.RawIssuer), string(c.AuthorityKeyId)}] {
			if i != child && !yield(i) {
				return
			}
		}
		for _, i := range x.bySubject[string(c.RawIssuer)] {
			tried := i == child || bytes.Equal(i.cert.SubjectKeyId, c.AuthorityKeyId)
			if !tried && !yield(i) {
				return
			}
		}
	}
}

// findParents sets SignedBy after issuers were added to the given number of earlier ones. An earlier
// issuer without a parent can have one only among the new ones.
func (a *authority) findParents(ctx context.Context, earlier int) error {
	all, added := newIssuerIndex(a.Issuers), newIssuerIndex(a.Issuers[earlier:])
	failed := 0
	for n, child := range a.Issuers {
		if child.SignedBy != "" {
			continue
		}
		isNew, parents := n >= earlier, added
		if isNew {
			parents = all
		}
		for parent := range parents.candidates(child, isNew) {
			if ctx.Err() != nil {
				return engine.Unreachable("the search for the parents of the issuers needs too long, and nothing was " +
					"done: send fewer certificates at once")
			}
			if parent.hasSigned(child.cert) {
				child.SignedBy = parent.signer
				break
			}
			if failed++; failed > maxFailedChecks {
				return engine.Invalid("the search for the parents of the issuers may check %d signatures in vain, and "+
					"nothing was done: include the parents, or send fewer certificates at once", maxFailedChecks)
			}
		}
	}
	return nil
}
