package approle

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/tokengrove/grove/engine"
)

const (
	tidyPage  = 1024 // names listed per page
	tidyLimit = 1000 // deletions per call, because the size of a transaction is limited
	sweepSize = 16   // secret IDs examined whenever one is created
)

// tidy deletes expired secret IDs. They are already unusable, so this only frees storage.
func tidy(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	rs := &engine.Response{Status: http.StatusAccepted, Warnings: []string{
		"Tidy operation successfully started. " +
			"Any information from the operation will be printed to Vault's server logs.",
	}}
	deleted := 0
	err := forEachName(ctx, rq.Storage, "role/", func(name string) error {
		return forEachName(ctx, rq.Storage, "secret_id/"+name+"/", func(sum string) error {
			if deleted >= tidyLimit {
				return nil
			}
			dropped, err := deleteIfExpired(rq, &role{name: name}, sum)
			if dropped {
				deleted++
			}
			return err
		})
	})
	if deleted >= tidyLimit {
		rs.Warnings = append(rs.Warnings,
			fmt.Sprintf("%d expired secret IDs were deleted, the limit for one call: "+
				"call tidy again to delete the rest", deleted))
	}
	return rs, err
}

// forEachName calls visit for each name below prefix. Concurrent changes to the list do not
// invalidate the transaction.
func forEachName(ctx context.Context, tx *engine.Tx, prefix string, visit func(name string) error) error {
	for after := ""; ; {
		names := tx.Names(prefix, after, tidyPage)
		for _, name := range names {
			if err := visit(name); err != nil {
				return err
			}
		}
		if len(names) < tidyPage {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		after = names[len(names)-1]
	}
}

// sweep deletes the expired ones among sweepSize secret IDs of the role, from a random position.
// This keeps expired IDs at about one in sixteen or fewer, so operators need not call tidy.
func (r *role) sweep(rq *engine.Request) error {
	var from [4]byte
	if _, err := io.ReadFull(rq.Rand, from[:]); err != nil {
		return fmt.Errorf("reading random bytes: %w", err)
	}
	for _, sum := range rq.Storage.Names("secret_id/"+r.name+"/", hex.EncodeToString(from[:]), sweepSize) {
		if _, err := deleteIfExpired(rq, r, sum); err != nil {
			return err
		}
	}
	return nil
}

// deleteIfExpired deletes a secret ID if it has expired. Only expired entries join the
// transaction's read set. Logins no longer modify them, so cleanup does not conflict with logins.
func deleteIfExpired(rq *engine.Request, r *role, sum string) (bool, error) {
	key := r.secretKey(sum)
	b, ok := rq.Storage.Peek(key)
	if !ok {
		return false, nil
	}
	var s secretEntry
	if err := json.Unmarshal(b, &s); err != nil {
		return false, fmt.Errorf("decoding the secret ID at %q: %w", key, err)
	}
	if !s.expired(rq.Now) {
		return false, nil
	}
	rq.Storage.Find(key)
	r.deleteSecret(rq, sum, &s)
	return true, nil
}
