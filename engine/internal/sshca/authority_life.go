package sshca

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
)

// ResolveIssuers returns the ID of the issuer with a name or an ID, or those of all issuers for "*".
func (*Engine) ResolveIssuers(rq *engine.Request, ref string) ([]string, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	if ref == "*" {
		return a.workingIssuers().All, nil
	}
	if is := a.find(ref); is != nil {
		return []string{is.ID}, nil
	}
	return nil, nil
}

func (a *authority) workingIssuers() certlife.Issuers {
	working := certlife.Issuers{Default: a.Default}
	for _, is := range a.Issuers {
		working.All = append(working.All, is.ID)
	}
	return working
}

// changing makes h say what depends on the issuers that it deletes or replaces.
func changing(h engine.Handler) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		before, err := loadAuthority(rq)
		if err != nil {
			return nil, err
		}
		rs, err := h(ctx, rq)
		if err != nil {
			return nil, err
		}
		after, err := loadAuthority(rq)
		if err != nil {
			return nil, err
		}
		return certlife.WarnOfDependents(rq, before.workingIssuers(), after.workingIssuers(), rs), nil
	}
}
