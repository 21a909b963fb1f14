package archive

import (
	"context"
	"errors"
	"io/fs"

	"github.com/tokengrove/grove/fsm/token"
)

// A handover is the answer of a demoted cluster to a claim: its last tenure is still the one that the demotion has
// ended. The chain cannot show that, because an operator can make the cluster serve again without the store. The name
// has the time of the claim, so no earlier handover can take its place.
func handoverName(claim token.Instant) string { return claimName(claim) + "-handover" }

// LaterClaim returns the tenure of the latest claim of another cluster. It is zero unless that is later than t.
func LaterClaim(ctx context.Context, store Store, t Tenure) (Tenure, error) {
	later, err := t.laterClaim(ctx, store)
	if later.Cluster == "" {
		return Tenure{}, err
	}
	return Tenure{later.Cluster, later.Since, t.ClaimKey}, nil
}

// HandOver answers the claim of a successor.
func HandOver(ctx context.Context, store Store, ended, successor Tenure) error {
	return ended.storeClaim(ctx, store, handoverName(successor.Since))
}

// HasHandover reports whether the cluster of an ended tenure has answered the claim of a successor.
func HasHandover(ctx context.Context, store Store, ended, successor Tenure) (bool, error) {
	c, err := ended.readClaim(ctx, store, handoverName(successor.Since))
	if isDamage(err) {
		return false, nil
	}
	return err == nil && c.Cluster == ended.Cluster && c.Since == ended.Since, err
}

// storeClaim creates a file with the claim of t, unless it is there.
func (t Tenure) storeClaim(ctx context.Context, store Store, name string) error {
	sealed, err := t.sealClaim(name, LogEnd{})
	if err == nil {
		err = store.Create(ctx, name, joinObject(t.ClaimKey, sealed, nil))
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}
