package approle

import (
	"context"
	"errors"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// findBySecretID looks up the secret ID of the request. s is nil if the role has no such secret ID.
func findBySecretID(rq *engine.Request) (r *role, sum string, s *secretEntry, err error) {
	id := rq.Text("secret_id")
	switch {
	case id == "":
		return nil, "", nil, engine.Invalid("missing secret_id")
	case len(id) > maxSecretID:
		return nil, "", nil, engine.Invalid("a secret_id has at most %d bytes, this one has %d", maxSecretID, len(id))
	}
	if r, err = requireRole(rq); err != nil {
		return nil, "", nil, err
	}
	sum = r.hashSecret(id)
	s, err = r.loadSecret(rq, sum)
	// A custom secret ID may really begin with the mark, so the exact value comes first.
	if unmarked, marked := strings.CutPrefix(id, byteOrderMark); marked && s == nil && err == nil {
		sum = r.hashSecret(unmarked)
		s, err = r.loadSecret(rq, sum)
	}
	return r, sum, s, err
}

// byteOrderMark begins the files of some Windows tools.
const byteOrderMark = "\ufeff"

func accessorOf(rq *engine.Request) string {
	return strings.TrimSpace(strings.TrimPrefix(rq.Text("secret_id_accessor"), byteOrderMark))
}

// findByAccessor looks up the accessor of the request and fails if it is unknown.
func findByAccessor(rq *engine.Request) (r *role, sum string, s *secretEntry, err error) {
	accessor := accessorOf(rq)
	if accessor == "" {
		return nil, "", nil, engine.Invalid("missing secret_id_accessor")
	}
	if r, err = requireRole(rq); err != nil {
		return nil, "", nil, err
	}
	b, ok := rq.Storage.Find(r.accessorKey(accessor))
	if ok {
		sum = string(b)
		s, err = r.loadSecret(rq, sum)
	}
	if err == nil && s == nil {
		err = &engine.InData{Err: engine.Missing("failed to find accessor entry for secret_id_accessor: %q", accessor)}
	}
	return r, sum, s, err
}

func lookupSecret(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, _, s, err := findBySecretID(rq)
	if err != nil || s == nil {
		return nil, err
	}
	return s.show(rq.Calendar), nil
}

func lookupAccessor(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	_, _, s, err := findByAccessor(rq)
	if err != nil {
		return nil, err
	}
	return s.show(rq.Calendar), nil
}

func destroySecret(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, sum, s, err := findBySecretID(rq)
	if err != nil {
		return nil, err
	}
	if s != nil {
		r.destroy(rq, sum, s, noToken)
		return nil, nil
	}
	r.barForGood(rq, sum)
	if _, expired := rq.Storage.Find(r.secretKey(sum)); !expired {
		// The deletion has to reach the log: a restore to a moment may bring the secret ID back.
		rq.Storage.Delete(r.secretKey(sum))
	}
	return nil, nil
}

func destroyAccessor(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, sum, s, err := findByAccessor(rq)
	accessor := accessorOf(rq)
	adoptable := rq.Adoption() == engine.AdoptionAhead || rq.Adoption() == engine.Adopting
	if _, unknown := errors.AsType[*engine.InData](err); unknown && looksGenerated(accessor) && adoptable {
		r.barForGood(rq, accessor)
		return &engine.Response{
			Warnings: []string{"Grove has no secret ID with this accessor, and will not adopt one from the old server"},
		}, nil
	}
	if err != nil {
		return nil, err
	}
	r.destroy(rq, sum, s, callerID(rq))
	return nil, nil
}
