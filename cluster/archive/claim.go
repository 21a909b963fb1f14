package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	ClaimKey seal.Key `cbor:"3,keyasint,omitzero"`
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

// compareWith returns nil, a ReplacedError or ErrUnclaimed for the tenure that has written an object.
func (t Tenure) compareWith(writer Tenure) error {
	switch {
	case writer.Cluster == t.Cluster:
		return nil
	case writer.Since >= t.Since:
		return &ReplacedError{writer.Cluster}
	}
	return ErrUnclaimed
}

// sealClaim returns the claim of t for the object with that name.
func (t Tenure) sealClaim(name string) ([]byte, error) {
	return encrypt(t.ClaimKey, name, Tenure{Cluster: t.Cluster, Since: t.Since})
}

// readClaim returns the claim in a file of claimFolder or in a chain object.
func (t Tenure) readClaim(ctx context.Context, store Store, name string) (Tenure, error) {
	data, err := getObject(ctx, store, name)
	if err != nil {
		return Tenure{}, err
	}
	var writer Tenure
	claim, _, err := splitObject(data)
	if err == nil {
		writer, err = decrypt[Tenure](t.ClaimKey, name, claim)
	}
	return writer, damageOf(store, name, err)
}

// CheckTenure compares t with the claims in a store. It returns a ReplacedError if any of them is later, and
// otherwise ErrUnclaimed or a DamageError unless the chain ends with a claim of this cluster. It needs no seal
// key, so that a cluster finds its successor also after a rotation there.
func CheckTenure(ctx context.Context, store Store, t Tenure) error {
	writer, endErr := t.lastWriter(ctx, store)
	if endErr != nil && !isDamage(endErr) && !errors.Is(endErr, ErrEmpty) {
		return endErr
	}
	claimant, err := t.laterClaim(ctx, store)
	switch {
	case err != nil:
		return err
	case claimant.Cluster != "":
		return &ReplacedError{claimant.Cluster}
	case writer.Cluster != "" && writer.Cluster != t.Cluster:
		return t.compareWith(writer)
	}
	return endErr
}

// maxDamagedEnd is the number of objects at the end of the chain in which CheckTenure looks for a claim.
const maxDamagedEnd = 16

// lastWriter returns the last authentic claim of the chain, and the damage after it. An archive without
// a chain counts as written by t.
func (t Tenure) lastWriter(ctx context.Context, store Store) (writer Tenure, damage error) {
	last, err := endOfChain(ctx, store, true)
	if err != nil {
		return Tenure{}, err
	}
	if last == 0 {
		keyFiles, err := store.List(ctx, keyFolder)
		if err == nil && len(keyFiles) == 0 {
			err = fmt.Errorf("%w at %s", ErrEmpty, store.URL(""))
		}
		return t, err
	}
	for number := last; number > 0 && last-number < maxDamagedEnd; number-- {
		switch writer, err := t.readClaim(ctx, store, chainName(number)); {
		case err == nil:
			return writer, damage
		case !isDamage(err):
			return Tenure{}, err
		case damage == nil:
			damage = err
		}
	}
	return Tenure{}, damage
}

// laterClaim returns the latest claim of another cluster in claimFolder, or zero if none is later than t. A file
// that is not authentic does not count, because anybody with access to the store could stop the primary with one.
func (t Tenure) laterClaim(ctx context.Context, store Store) (Tenure, error) {
	times, err := listNumbers(ctx, store, claimFolder)
	for _, since := range slices.Backward(times) {
		if since <= uint64(t.Since) {
			break
		}
		switch claimant, err := t.readClaim(ctx, store, claimName(token.Instant(since))); {
		case err == nil && claimant.Cluster != t.Cluster:
			return claimant, nil
		case err != nil && !isDamage(err):
			return Tenure{}, err
		}
	}
	return Tenure{}, err
}

// LastTenure returns the tenure that has written the last object. It is zero if the chain is empty.
func (a *Archive) LastTenure(ctx context.Context) (Tenure, error) {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil || w.end == nil {
		return Tenure{}, err
	}
	return w.end.Tenure, nil
}

// Outrank returns t, later than the claims of all other clusters.
func (a *Archive) Outrank(ctx context.Context, t Tenure) (Tenure, error) {
	writer, err := t.lastWriter(ctx, a.store)
	if err != nil && !isDamage(err) {
		return t, err
	}
	claimant, err := t.laterClaim(ctx, a.store)
	t.Since = max(t.Since, writer.Since+1, claimant.Since+1)
	return t, err
}

// Claim stores the claim of a tenure, unless it is there. Earlier writers stop when they next call CheckTenure.
// After an error they may stop nevertheless.
func Claim(ctx context.Context, store Store, t Tenure) error {
	name := claimName(t.Since)
	claim, err := t.sealClaim(name)
	if err == nil {
		err = store.Create(ctx, name, joinObject(t.ClaimKey, claim, nil))
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
