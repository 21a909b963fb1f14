package certificateapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// issuerResolver is a secrets engine whose issuers have names.
type issuerResolver interface {
	ResolveIssuers(rq *engine.Request, ref string) ([]string, error)
}

// dependentsOf returns what depends on an issuer of the mount, or on the CA with the serial number ref.
// It returns nil if ref names no authority.
func dependentsOf(rq *request.Context, ref string) (*authority.Dependents, error) {
	mt, err := findMount(rq)
	if err != nil {
		return nil, err
	}
	call := enginecall.ReadMount(rq, &mt)
	if e := rq.Node.Engines.Of(&mt); e != nil {
		if resolver, ok := e.Engine.(issuerResolver); ok {
			if issuers, err := resolver.ResolveIssuers(call, ref); err != nil {
				return nil, err
			} else if len(issuers) > 0 {
				return authority.OfIssuers(rq, mt.UUID, issuers), nil
			}
		}
	}
	serial, _ := engine.ParseSerial(ref) // any other text finds nothing
	stored, _ := call.Certificates.Find(serial)
	return authority.OfCertificate(rq, stored.Bytes), nil
}
