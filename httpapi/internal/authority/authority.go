// Package authority follows certificate authorities across mounts. The mount that has signed an
// intermediate stores its certificate, and another mount usually issues with it.
//
// Contract: the package only reads. It reads all certificates only to count dependents, and then from a
// copy, without the machine's lock.
package authority

import (
	"bytes"
	"iter"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/certparse"
)

// identity is the subject and the key of a CA, which all its certificates share.
type identity string

// identityOf returns "" for any bytes but the X.509 certificate of a CA.
func identityOf(der []byte) identity {
	c, err := certparse.Certificate(der)
	if err != nil || !c.IsCA {
		return ""
	}
	return identity(c.RawSubject) + identity(c.RawSubjectPublicKeyInfo)
}

// Stored yields the certificates with a serial number in all mounts of a type.
func Stored(rq *request.Context, mountType, serial string) iter.Seq2[*mount.Mount, fsm.Certificate] {
	return func(yield func(*mount.Mount, fsm.Certificate) bool) {
		var mounts ordered.Tree[mount.Mount]
		rq.Scope().View(func(v fsm.ScopeView) { mounts = ordered.Tree[mount.Mount](v.MountTable().ByPath()) })
		for _, mt := range ordered.All(mounts) {
			if mt.Type != mountType {
				continue
			}
			if c, found := find(rq, mt.UUID, serial); found && !yield(new(mt), c) {
				return
			}
		}
	}
}

func find(rq *request.Context, uuid, serial string) (c fsm.Certificate, found bool) {
	rq.Scope().View(func(v fsm.ScopeView) { c, found = v.Certificates().Find(uuid, serial, rq.State.Now) })
	return c, found
}

// RevokedAt returns the time at which any mount has revoked the certificate of an issuer, or nil.
func RevokedAt(rq *request.Context, issuer *fsm.ListedCertificate) *time.Time {
	for _, c := range Stored(rq, issuer.MountType, string(issuer.Serial)) {
		if c.RevokedAt != 0 && bytes.Equal(c.Bytes, issuer.Bytes) {
			return new(rq.Clock().Time(c.RevokedAt))
		}
	}
	return nil
}

// WarnOfRevocation says what depends on a certificate that the request revokes, if it is that of a CA.
func WarnOfRevocation(rq *request.Context, der []byte) {
	if d := OfCertificate(rq, der); d != nil {
		rq.Warn("This revokes a certificate authority (CA), so clients that check revocations refuse all "+
			"certificates below it. %s", d.Summary)
	}
}
