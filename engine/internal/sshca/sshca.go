// Package sshca is the secrets engine "ssh": a certificate authority for users and hosts of OpenSSH,
// and a source of one-time passwords.
//
// Contract: a certificate has only the principals, critical options and extensions that its role
// allows, and the caller cannot drop a restriction that the role sets. Every certificate is stored in
// the mount's table, so that it can be revoked. The private keys of issuers are sealed, and no path
// returns them. One-time passwords are stored as hashes.
package sshca

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// Engine serves all mounts of the type "ssh".
type Engine struct {
	lists krlCache
}

// New returns the engine.
func New() *Engine { return &Engine{} }

// MountType implements engine.Typed.
func (*Engine) MountType() engine.MountType {
	return engine.MountType{
		Name: "ssh", ClusterVersion: 7, Reference: reference, Certificates: true, Layout: layout, InNamespaces: true,
	}
}

// Description implements engine.Described.
func (*Engine) Description() string {
	return "Signs the SSH keys of users and hosts, and issues one-time passwords."
}

// Paths implements engine.LeaseEngine.
func (e *Engine) Paths() []engine.Path {
	type ops = map[engine.Operation]engine.Handler
	importFields := issuerKeyFields.With(engine.Fields{"issuer_name": engine.Text, "set_default": engine.Boolean})
	return []engine.Path{
		{Pattern: "config/ca", Fields: issuerKeyFields, Ops: ops{
			engine.Write: changing(writeCA), engine.Read: readIssuer, engine.Delete: changing(deleteAllIssuers),
		}},
		{Pattern: "config/issuers", Fields: issuerConfigFields, Ops: ops{
			engine.Write: changing(writeDefaultIssuer), engine.Read: readDefaultIssuer,
		}},
		{Pattern: "issuers", Fields: engine.PageFields, Ops: ops{engine.List: listIssuers}},
		{Pattern: "issuers/import", Fields: importFields, Ops: ops{engine.Write: changing(importIssuer)}},
		{Pattern: "issuers/import/{issuer_name}", Fields: importFields, Ops: ops{engine.Write: changing(importIssuer)}},
		{Pattern: "issuer/{issuer_ref}", Schema: issuerSchema, Ops: ops{
			engine.Write: renameIssuer, engine.Read: readIssuer, engine.Delete: changing(deleteIssuer),
		}},
		{Pattern: "issuer/{issuer_ref}/public_key", Public: true, Ops: ops{engine.Read: readPublicKey}},
		{Pattern: "public_key", Public: true, Ops: ops{engine.Read: readPublicKey}},
		{Pattern: "public_keys", Public: true, Ops: ops{engine.Read: readPublicKeys}},

		{Pattern: "roles", Fields: engine.PageFields, Ops: ops{engine.List: listRoles}},
		{Pattern: "roles/{role}", Schema: roleSchema, NamesWithAt: true, Ops: ops{
			engine.Write: writeRole, engine.Read: readRole, engine.Delete: deleteRole,
		}},

		{
			Pattern: "sign/{role}", Fields: certificateFields.With(engine.Fields{"public_key": engine.Text}),
			NamesWithAt: true, Indirect: defaultPrincipals, Ops: ops{engine.Write: signKey},
		},
		{
			Pattern: "issue/{role}", Fields: certificateFields.With(keySpecFields),
			NamesWithAt: true, Indirect: defaultPrincipals, Ops: ops{engine.Write: issueKey},
		},
		{Pattern: "certs", Fields: engine.PageFields, Ops: ops{engine.List: listCertificates}},
		{Pattern: "cert/{serial_number}", Ops: ops{engine.Read: readCertificate}},
		{
			Pattern: "revoke", EndsCredentials: true, Ops: ops{engine.Write: revokeCertificate},
			Fields: engine.Fields{"serial_number": engine.Text, "signed_key": engine.Text},
		},
		{Pattern: "krl", Public: true, Ops: ops{engine.Read: e.readKRL}},

		{Pattern: "config/zeroaddress", Fields: engine.Fields{"roles": engine.Strings}, Ops: ops{
			engine.Write: writeZeroAddress, engine.Read: readZeroAddress, engine.Delete: deleteZeroAddress,
		}},
		{Pattern: "lookup", Computes: true, Fields: engine.Fields{"ip": engine.Text}, Ops: ops{engine.Write: lookUpRoles}},
		{
			Pattern: "creds/{role}", Fields: engine.Fields{"username": engine.Text, "ip": engine.Text},
			NamesWithAt: true, Indirect: defaultUsername, Ops: ops{engine.Write: issueOTP},
		},
		// A host presents the password instead of a token, so the path has the limits of a login.
		{Pattern: "verify", Login: true, Fields: engine.Fields{"otp": engine.Text}, Ops: ops{engine.Write: verifyOTP}},
	}
}
