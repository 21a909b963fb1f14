package certificateapi

import (
	"cmp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// revoke revokes a stored certificate. Repeating it returns the time of the first revocation.
func revoke(rq *request.Context) (*wire.Response, error) {
	mt, err := findMount(rq)
	if err != nil {
		return nil, err
	}
	c, err := findRevocable(rq, mt.UUID)
	switch {
	case err != nil:
		return nil, err
	case c.Listed != 0 && !rq.State.BarrierPassed:
		return nil, apierror.ErrStale // no command will check the caller
	}
	authority.WarnOfRevocation(rq, c.Bytes)
	at := cmp.Or(c.RevokedAt, rq.State.Now)
	rs, err := rq.Responder().Prerender(wire.System(map[string]any{"revocation_time": rq.Clock().Time(at)}))
	if err != nil || c.Listed != 0 {
		return rs, err
	}
	if _, err := rq.Propose(&fsm.ChangeCertificates{
		Step:    fsm.Transact{Caller: rq.CommandCaller(), Mount: mt.Path, UUID: mt.UUID},
		Revoked: []fsm.CertificateRevocation{{Certificate: fsm.CertificateDescription{Serial: c.Serial}, At: at}},
	}); err != nil {
		return nil, err
	}
	return rs, nil
}

// findRevocable returns the certificate that the field "serial_number" names in a mount.
func findRevocable(rq *request.Context, uuid string) (c fsm.Certificate, err error) {
	serial, err := engine.ParseSerial(rq.Fields.Text("serial_number"))
	if err != nil {
		return c, err
	}
	var found, isRoot bool
	rq.Scope().View(func(v fsm.ScopeView) {
		c, found = v.Certificates().Find(uuid, string(serial), rq.State.Now)
		isRoot = v.Certificates().IsRoot(uuid, string(serial))
	})
	switch {
	case !found:
		return c, fsm.Errorf(fsm.NotFound, "the mount has no unexpired certificate with the serial number %s", serial)
	case isRoot:
		return c, apierror.BadRequest("%s is a root, which its own revocation list cannot revoke: "+
			"remove it from the clients that trust it", serial)
	}
	return c, nil
}
