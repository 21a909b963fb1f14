package pki

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
)

// fitIntoToken shortens the certificate of a role that ties it to the caller's token.
func (d *draft) fitIntoToken(rq *engine.Request, r *role) error {
	if r.NoStore || !r.RevokeWithToken && !r.GenerateLease {
		return nil
	}
	end, warnings, err := certlife.FitIntoToken(rq, d.NotBefore, d.NotAfter)
	d.NotAfter, d.warnings = end, append(d.warnings, warnings...)
	return err
}
