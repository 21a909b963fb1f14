// Package pki is the secrets engine that issues X.509 certificates, with Vault's paths.
//
// # Contract
//
//   - The storage of a mount holds its roles, issuers, keys and configuration.
//     Private keys are sealed. Issued certificates and their revocations are in the cluster's table;
//     see engine.Certificates.
//   - A role's certificate is built from parsed names that nameRules has allowed. Only sign-verbatim,
//     sign-intermediate and sign-self-issued copy bytes of the caller.
//   - Each node signs CRLs and OCSP responses when it is asked, from the table. It keeps them only
//     while the table says the same, so no node hides a revocation that it has applied.
//   - Callers without a token have queues of their own for signatures; see engine.PublicList.
//
// # Decisions
//
// Each node signs its own CRL from a persistent map, without a lock or a log entry. The number of a
// CRL is a time, because a restore would reset a counter.
package pki

import (
	"context"
	_ "embed"
	"slices"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
)

//go:embed reference.yaml
var reference string

// Engine is the PKI engine. Its fields are caches of one node.
type Engine struct {
	authorities cache.Entries[authority]
	issuers     cache.Entries[issuer] // each change of a mount would otherwise decode all its issuers
	roles       cache.Entries[role]

	crlMu                   sync.Mutex // keeps an earlier CRL from replacing a later one
	storedOCSP, unknownOCSP ocspLane
}

// New returns the engine.
func New() *Engine {
	return &Engine{
		authorities: cache.New[authority](256), issuers: cache.New[issuer](2 * maxIssuers), roles: cache.New[role](1024),
		storedOCSP: newOCSPLane(engine.PublicStatus, 8192), unknownOCSP: newOCSPLane(engine.PublicGuess, 1024),
	}
}

// MountType implements engine.Typed.
func (*Engine) MountType() engine.MountType {
	return engine.MountType{
		Name: "pki", ClusterVersion: 7, Reference: reference, Certificates: true, Layout: layout, InNamespaces: true,
	}
}

// Description implements engine.Described.
func (*Engine) Description() string {
	return "Issues X.509 certificates, which can end with their token."
}

type (
	ops = map[engine.Operation]engine.Handler
	// readHandler reads the shared authority, and changeHandler changes a copy, which is then stored.
	readHandler   func(*authority, *engine.Request) (*engine.Response, error)
	changeHandler func(context.Context, *authority, *engine.Request) (*engine.Response, error)
)

func (e *Engine) reading(h readHandler) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		a, err := e.authority(rq)
		if err != nil {
			return nil, err
		}
		return h(a, rq)
	}
}

// Paths implements engine.SecretsEngine.
func (e *Engine) Paths() []engine.Path {
	return slices.Concat(e.certificatePaths(), e.publicPaths(), e.issuerPaths(), e.keyPaths(), e.configPaths())
}

func writePath(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
	return engine.Path{Pattern: pattern, Fields: fields, Ops: ops{engine.Write: h}}
}

// verbatimPath is writePath for a handler that can copy the names of a CSR unchecked.
func verbatimPath(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
	p := writePath(pattern, fields, h)
	p.Indirect = verbatimParameters
	return p
}

func listPath(pattern string, h engine.Handler) engine.Path {
	return engine.Path{Pattern: pattern, Fields: engine.PageFields, Ops: ops{engine.List: h}}
}

func (e *Engine) certificatePaths() []engine.Path {
	issue := func(pattern string, fields engine.Fields, h engine.Handler) engine.Path {
		p := writePath(pattern, fields, h)
		p.Indirect = e.indirectParameters
		return p
	}
	return []engine.Path{
		issue("issue/{role}", issueFields, e.issue),
		issue("sign/{role}", signFields, e.sign),
		verbatimPath("sign-verbatim", verbatimFields.With(engine.Fields{"issuer_ref": engine.Text}), e.signByDefaultIssuer),
		verbatimPath("sign-verbatim/{role}", verbatimFields, e.signVerbatim),
		issue("issuer/{issuer_ref}/issue/{role}", issueFields, e.issue),
		issue("issuer/{issuer_ref}/sign/{role}", signFields, e.sign),
		verbatimPath("issuer/{issuer_ref}/sign-verbatim", verbatimFields, e.signVerbatim),
		verbatimPath("issuer/{issuer_ref}/sign-verbatim/{role}", verbatimFields, e.signVerbatim),
		{Pattern: "revoke", EndsCredentials: true, Fields: revokeFields, Ops: ops{engine.Write: e.revoke(false)}},
		{
			Pattern: "revoke-with-key", EndsCredentials: true, Fields: revokeWithKeyFields,
			Ops: ops{engine.Write: e.revoke(true)},
		},
		listPath("certs", listSerials(engine.CertificateTable.Serials)),
		listPath("certs/detailed", listDetails),
		writePath("certs/import", engine.Fields{"certificate": engine.Text}, e.reading(importCertificate)),
		listPath("certs/revoked", listSerials(engine.CertificateTable.RevokedSerials)),
	}
}

func (e *Engine) publicPaths() []engine.Path {
	read := func(pattern string, h engine.Handler) engine.Path {
		return engine.Path{Pattern: pattern, Public: true, Ops: ops{engine.Read: h}}
	}
	download := func(pattern string, h engine.Handler) engine.Path { return read(pattern, emptyIfMissing(h)) }
	show := func(view issuerView) engine.Handler { return e.reading(view.serve) }
	return []engine.Path{
		{
			Pattern: "ocsp", Public: true, BodyType: "application/ocsp-request",
			Fields: engine.Fields{engine.BodyField: engine.Text}, Ops: ops{engine.Write: e.answerOCSP},
		},
		read("ocsp/{request...}", e.answerOCSP),
		download("crl", e.readCRL(completeCRL, crlAsDER)),
		download("crl/pem", e.readCRL(completeCRL, crlAsPEM)),
		download("crl/delta", e.readCRL(deltaCRL, crlAsDER)),
		download("crl/delta/pem", e.readCRL(deltaCRL, crlAsPEM)),
		download("ca", show(issuerAsDER)),
		download("ca/pem", show(issuerAsPEM)),
		download("ca_chain", show(chainAsPEM)),
		read("cert/ca", show(issuerAsCertificate)),
		read("cert/ca_chain", show(chainAsCertificate)),
		read("cert/crl", e.readCRL(completeCRL, crlAsCertificate)),
		read("cert/delta-crl", e.readCRL(deltaCRL, crlAsCertificate)),
		download("cert/ca/raw", show(issuerAsDER)),
		download("cert/ca/raw/pem", show(issuerAsPEM)),
		download("cert/{serial...}/raw/pem", certificateView(certificateAsPEM).serve),
		download("cert/{serial...}/raw", certificateView(certificateAsDER).serve),
		read("cert/{serial...}", certificateView(certificateAsJSON).serve),
		{Pattern: "issuers", Public: true, Fields: engine.PageFields, Ops: ops{engine.List: e.reading(listIssuers)}},
		read("issuer/{issuer_ref}/json", show(issuerAsJSON)),
		read("issuer/{issuer_ref}/der", show(issuerAsDER)),
		read("issuer/{issuer_ref}/pem", e.reading(readIssuerPEM)),
		read("issuer/{issuer_ref}/crl", e.readCRL(completeCRL, crlAsJSON)),
		read("issuer/{issuer_ref}/crl/der", e.readCRL(completeCRL, crlAsDER)),
		read("issuer/{issuer_ref}/crl/pem", e.readCRL(completeCRL, crlAsPEM)),
		read("issuer/{issuer_ref}/crl/delta", e.readCRL(deltaCRL, crlAsJSON)),
		read("issuer/{issuer_ref}/crl/delta/der", e.readCRL(deltaCRL, crlAsDER)),
		read("issuer/{issuer_ref}/crl/delta/pem", e.readCRL(deltaCRL, crlAsPEM)),
	}
}

func (e *Engine) issuerPaths() []engine.Path {
	bundle, certificate := engine.Fields{"pem_bundle": engine.Text}, engine.Fields{"certificate": engine.Text}
	selfIssued := ops{engine.Write: e.signSelfIssued}
	return []engine.Path{
		writePath("root/generate/{exported}", rootFields, e.changing(e.generateRoot(false))),
		writePath("root/rotate/{exported}", rootFields, e.changing(e.generateRoot(true))),
		writePath("root/replace", issuersConfigFields, e.changing(setDefaultIssuer(nextIssuer))),
		verbatimPath("root/sign-intermediate", signCAFields, e.signIntermediate),
		{Pattern: "root/sign-self-issued", Sudo: true, Fields: selfIssuedFields, Ops: selfIssued},
		{Pattern: "root", Sudo: true, Ops: ops{engine.Delete: e.changing(deleteAllIssuers)}},
		writePath("intermediate/generate/{exported}", intermediateFields, e.changing(e.generateIntermediate)),
		writePath("intermediate/cross-sign", intermediateFields, e.changing(e.generateIntermediate)),
		writePath("intermediate/set-signed", certificate, e.changing(importBundle("certificate", false))),
		writePath("config/ca", bundle, e.changing(importBundle("pem_bundle", true))),
		writePath("issuers/generate/root/{exported}", rootFields, e.changing(e.generateRoot(false))),
		writePath("issuers/generate/intermediate/{exported}", intermediateFields, e.changing(e.generateIntermediate)),
		writePath("issuers/import/bundle", bundle, e.changing(importBundle("pem_bundle", true))),
		writePath("issuers/import/cert", bundle, e.changing(importBundle("pem_bundle", false))),
		{Pattern: "issuer/{issuer_ref}", Schema: issuerSchema, Ops: ops{
			engine.Read: e.reading(readIssuer), engine.Write: e.changing(writeIssuer), engine.Patch: e.changing(writeIssuer),
			engine.Delete: e.changing(deleteIssuer),
		}},
		verbatimPath("issuer/{issuer_ref}/sign-intermediate", signCAFields, e.signIntermediate),
		{Pattern: "issuer/{issuer_ref}/sign-self-issued", Sudo: true, Fields: selfIssuedFields, Ops: selfIssued},
		{Pattern: "issuer/{issuer_ref}/revoke", EndsCredentials: true, Ops: ops{engine.Write: e.changing(revokeIssuer)}},
	}
}

func (e *Engine) keyPaths() []engine.Path {
	return []engine.Path{
		listPath("keys", e.reading(listKeys)),
		writePath("keys/generate/{exported}", newKeyFields, e.changing(e.createKey)),
		writePath("keys/import", engine.Fields{"pem_bundle": engine.Text, "key_name": engine.Text}, e.changing(importKey)),
		{Pattern: "key/{key_ref}", Fields: engine.Fields{"key_name": engine.Text}, Ops: ops{
			engine.Read: e.reading(readKey), engine.Write: e.changing(renameKey), engine.Delete: e.changing(deleteKey),
		}},
	}
}

func (e *Engine) configPaths() []engine.Path {
	config := func(read readHandler, write changeHandler) ops {
		return ops{engine.Read: e.reading(read), engine.Write: e.changing(write)}
	}
	return []engine.Path{
		listPath("roles", listRoles),
		{Pattern: "roles/{name}", Schema: roleSchema, Ops: ops{
			engine.Read: readRole, engine.Write: writeRole, engine.Patch: writeRole, engine.Delete: deleteRole,
		}},
		{Pattern: "config/urls", Schema: urlSchema, Ops: config(readURLs, writeURLs)},
		{Pattern: "config/crl", Schema: crlSchema, Ops: config(readCRLConfig, writeCRLConfig)},
		{Pattern: "config/cluster", Schema: clusterSchema, Ops: config(readCluster, writeCluster)},
		{Pattern: "config/issuers", Fields: issuersConfigFields, Ops: config(readIssuersConfig, setDefaultIssuer(""))},
		{Pattern: "config/keys", Fields: engine.Fields{"default": engine.Text}, Ops: config(readKeysConfig, writeKeysConfig)},
		{Pattern: "crl/rotate", Computes: true, Ops: ops{engine.Read: e.changing(rotateCRLs)}},
		{Pattern: "crl/rotate-delta", Computes: true, Ops: ops{engine.Read: e.changing(rotateCRLs)}},
		writePath("tidy", tidyFields, tidy),
		writePath("tidy-cancel", nil, readTidyStatus),
		{Pattern: "tidy-status", Ops: ops{engine.Read: readTidyStatus}},
		{Pattern: "config/auto-tidy", Fields: autoTidyFields, Ops: ops{
			engine.Read: readAutoTidy, engine.Write: writeAutoTidy,
		}},
	}
}
