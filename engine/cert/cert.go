// Package cert implements Vault's login method for TLS client certificates. An entry trusts either
// CAs or individual (pinned) certificates, and lists constraints that the client's certificate must
// satisfy.
//
// A login first verifies the certificate against all entries of the mount, even if the client names
// one. So neither the response nor its timing reveals which entry names exist.
//
// Storage:
//
//	config           whether a renewal needs the certificate again
//	cert/NAME        an entry; names are lower case
//	crl/NAME         the sorted serial numbers of a CRL, serialSize bytes each
//	crl-part/NAME/N  those that do not fit into crl/NAME
//	changed          written with every change of an entry or a CRL
//
// Logins share an index of the entries and CRLs; see trustStore. OCSP responses are not cached,
// because a cache would accept a revoked certificate until the cached response expires. Operators
// upload CRLs. Grove does not fetch them, because one node would have to do that on a schedule.
package cert

import (
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
	"github.com/tokengrove/grove/engine/internal/folder"
)

// method implements engine.Method.
type method struct {
	trust *lru.Cache[string, *trustCache] // by the UUID of the mount
}

// New returns the certificate login method.
func New() engine.Method { return method{cache.NewLRU[string, *trustCache](cachedMounts)} }

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method.
func (m method) Paths() []engine.Path {
	return []engine.Path{
		{Pattern: "login", Login: true, Fields: engine.Fields{"name": engine.Text}, Ops: ops{engine.Write: m.login}},
		{Pattern: "config", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: writeConfig}},
		{Pattern: "certs", Ops: ops{engine.List: folder.List("cert/")}},
		{
			Pattern: "certs/{name}", Name: engine.LowerCase, Schema: entrySchema,
			Ops: ops{engine.Read: readEntry, engine.Write: writeEntry, engine.Delete: deleteEntry},
		},
		{Pattern: "crls", Ops: ops{engine.List: folder.List(crlPrefix)}},
		{
			Pattern: "crls/{name}", Name: engine.LowerCase, Schema: crlSchema, LongTexts: []string{"crl"},
			Ops: ops{engine.Read: readCRL, engine.Write: writeCRL, engine.Delete: deleteCRL},
		},
	}
}
