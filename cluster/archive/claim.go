package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm/token"
)

// Tenure is the time of one cluster as the writer of an archive. The cluster with the latest one is the primary.
type Tenure struct {
	Cluster string `cbor:"1,keyasint"`
	// Since tells the order of the tenures. It is later than all that the cluster knew of, whatever its clock says.
	Since token.Instant `cbor:"2,keyasint"`
	// ClaimKey is the same for all tenures of an archive. It authenticates their claims, and opens nothing else.
	ClaimKey seal.Key `cbor:"3,keyasint"`
}

// claim is the part of an object that the claim key opens.
type claim struct {
	Cluster string        `cbor:"1,keyasint"`
	Since   token.Instant `cbor:"2,keyasint"`
	End     LogEnd        `cbor:"3,keyasint,omitzero"` // after a chain object
}

// ReplacedError reports the later tenure of another cluster.
type ReplacedError struct{ Successor string }

// Error implements error.
func (e *ReplacedError) Error() string {
	return "cluster " + e.Successor + " has taken the archive over"
}

// ErrUnclaimed reports that the chain ends with an earlier tenure of another cluster. The store was unreachable
// during the promotion, or has lost the objects since.
var ErrUnclaimed = errors.New("the archive does not show the promotion of this cluster")

// compareWith returns nil, a ReplacedError or ErrUnclaimed for the writer of an object.
func (t Tenure) compareWith(cluster string, since token.Instant) error {
	switch {
	case cluster == t.Cluster:
		return nil
	case since >= t.Since:
		return &ReplacedError{cluster}
	}
	return ErrUnclaimed
}

// sealClaim returns the claim of t for the object with that name.
func (t Tenure) sealClaim(name string, end LogEnd) ([]byte, error) {
	return encrypt(t.ClaimKey, name, claim{t.Cluster, t.Since, end})
}

// readClaim returns the claim in a file of claimFolder or in a chain object.
func (t Tenure) readClaim(ctx context.Context, store Store, name string) (c claim, err error) {
	data, err := getObject(ctx, store, name)
	if err != nil {
		return c, err
	}
	sealed, _, err := splitObject(data)
	if err == nil {
		c, err = decrypt[claim](t.ClaimKey, name, sealed)
	}
	return c, damageOf(store, name, err)
}

// CheckTenure compares t with the claims in a store, and returns the end of the cluster's log in the archive. It
// fails with a ReplacedError if any claim is later, with ErrUnclaimed if the last one in the chain is of another
// cluster, and with a DamageError if the chain has none. It needs no seal key, so that a cluster finds its
// successor also after a rotation there.
func CheckTenure(ctx context.Context, store Store, t Tenure) (LogEnd, error) {
	last, endErr := t.lastInChain(ctx, store)
	if endErr != nil && !isDamage(endErr) && !errors.Is(endErr, ErrEmpty) {
		return LogEnd{}, endErr
	}
	if _, err := CheckClaims(ctx, store, t); err != nil || endErr != nil {
		return LogEnd{}, cmp.Or(err, endErr)
	}
	return last.End, t.compareWith(last.Cluster, last.Since)
}

// Claims is a listing of the claims in a store, as the cluster of one tenure sees them.
type Claims struct {
	store Store
	own   Tenure
	names []string
}

// ListClaims lists the claims for the cluster of t.
func ListClaims(ctx context.Context, store Store, t Tenure) (Claims, error) {
	names, err := store.List(ctx, claimFolder)
	return Claims{store, t, names}, err
}

// CheckClaims is the part of CheckTenure that needs only one listing. It also reports whether the store has the
// claim of t.
func CheckClaims(ctx context.Context, store Store, t Tenure) (stored bool, err error) {
	claims, err := ListClaims(ctx, store, t)
	if err != nil {
		return false, err
	}
	return claims.Check(ctx)
}

// Check is CheckClaims for a listing.
func (l Claims) Check(ctx context.Context) (stored bool, err error) {
	stored = slices.Contains(numbersAmong(l.names), uint64(l.own.Since))
	later, err := l.later(ctx)
	if later.Cluster != "" {
		return stored, &ReplacedError{later.Cluster}
	}
	return stored, err
}

// maxDamagedEnd is the number of objects at the end of the chain in which CheckTenure looks for a claim. All
// objects of another archive count as damaged.
const maxDamagedEnd = 256

// lastInChain returns the last authentic claim of the chain. An archive without a chain counts as written by t.
func (t Tenure) lastInChain(ctx context.Context, store Store) (claim, error) {
	var damage error
	tried := 0
	for number, err := range chainNumbers(ctx, store, slices.Backward) {
		if err != nil {
			return claim{}, err
		}
		c, err := t.readClaim(ctx, store, chainName(number))
		if !isDamage(err) {
			return c, err
		}
		if damage, tried = cmp.Or(damage, err), tried+1; tried == maxDamagedEnd {
			break
		}
	}
	if damage != nil {
		return claim{}, damage
	}
	keyFiles, err := store.List(ctx, keyFolder)
	if err == nil && len(keyFiles) == 0 {
		err = fmt.Errorf("%w at %s", ErrEmpty, store.URL(""))
	}
	return claim{Cluster: t.Cluster}, err
}

// laterClaim returns the latest claim of another cluster in claimFolder, or zero if none is later than t. A file
// that is not authentic does not count, because anybody with access to the store could stop the primary with one.
func (t Tenure) laterClaim(ctx context.Context, store Store) (claim, error) {
	claims, err := ListClaims(ctx, store, t)
	if err != nil {
		return claim{}, err
	}
	return claims.later(ctx)
}

// later is laterClaim for a listing.
func (l Claims) later(ctx context.Context) (claim, error) {
	for _, since := range slices.Backward(numbersAmong(l.names)) {
		if since <= uint64(l.own.Since) {
			break
		}
		switch c, err := l.own.readClaim(ctx, l.store, claimName(token.Instant(since))); {
		case err == nil && c.Cluster != l.own.Cluster:
			return c, nil
		case err != nil && !isDamage(err):
			return claim{}, err
		}
	}
	return claim{}, nil
}

// LastTenure returns the tenure that has written the last object. It is zero if the chain is empty.
func (a *Archive) LastTenure(ctx context.Context) (Tenure, error) {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil || w.end == nil {
		return Tenure{}, err
	}
	return w.end.Tenure, nil
}

// LatestRival returns the latest tenure of another cluster that the store shows. It is zero unless that is later
// than t.
func (a *Archive) LatestRival(ctx context.Context, t Tenure) (Tenure, error) {
	last, err := t.lastInChain(ctx, a.store)
	if err != nil && !isDamage(err) {
		return Tenure{}, err
	}
	later, err := t.laterClaim(ctx, a.store)
	if last.Cluster != t.Cluster && last.Since > max(t.Since, later.Since) {
		later = last
	}
	if later.Cluster == "" {
		return Tenure{}, err
	}
	return Tenure{later.Cluster, later.Since, t.ClaimKey}, err
}

// Claim stores the claim of a tenure, unless it is there. Earlier writers stop when they next look for claims.
// After an error they may stop nevertheless.
func Claim(ctx context.Context, store Store, t Tenure) error {
	return t.storeClaim(ctx, store, claimName(t.Since))
}

// ProbeClaims fails unless the store would take a claim. Readers ignore its file, whose name is not a number.
func ProbeClaims(ctx context.Context, store Store) error {
	name := claimFolder + "/probe-" + rand.Text()
	if err := store.Create(ctx, name, []byte(name)); err != nil {
		return err
	}
	return store.Delete(ctx, name)
}
