// Package sysapi serves the sys/ routes for policies, leases, response wrapping, audit devices,
// mounts and the keyring. Package clusterapi serves those for operating the cluster.
package sysapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Path variables that may contain slashes.
const (
	leaseIDVar    = `{url_lease_id:.+}`
	nameVar       = `{name:.+}`
	mountPathVar  = `{path:.+}`
	revocationVar = `{revocation:.+}` // a lease ID
)

// Routes returns the routes of this package. The first match wins. slots is the node's limit on
// concurrent requests, and tokenRoles the schema that is published for the mount auth/token.
func Routes(slots *limit.Concurrency, tokenRoles *engine.Schema) []request.Route {
	return slices.Concat(
		request.Scoped(slices.Concat(wrappingRoutes(slots), policyRoutes, []request.Route{policyCheckRoute()}, leaseRoutes)),
		keyringRoutes,
		auditRoutes,
		request.Scoped(slices.Concat(mountRoutes, visibleMountRoutes(), schemaRoutes(tokenRoles))),
	)
}

// withSlot runs h in a request slot. The pipeline does not limit public routes, so those that
// wait for a read barrier take a slot themselves.
func withSlot(slots *limit.Concurrency, h request.Handler) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		if err := slots.Acquire(rq.ClientCtx(), rq.Input.HTTP.RemoteAddr); err != nil {
			return nil, err
		}
		defer slots.Release()
		return h(rq)
	}
}

func wrappingRoutes(slots *limit.Concurrency) []request.Route {
	tokenField := engine.Fields{"token": engine.Text}
	return []request.Route{
		{Path: "sys/wrapping/wrap", Ops: request.Ops{acl.Update: request.WriteBody(wrapData).AsFrequent()}},
		{
			Path: "sys/wrapping/unwrap", Entrance: request.ByWrappingToken,
			Ops: request.Ops{acl.Update: request.Write(tokenField, request.With(openWrapped, unwrap)).AsFrequent()},
		},
		{
			Path: "sys/wrapping/rewrap", Entrance: request.ByWrappingToken,
			Ops: request.Ops{acl.Update: request.Write(tokenField, request.With(openWrapped, rewrap))},
		},
		{Path: "sys/wrapping/lookup", Entrance: request.Public, Ops: request.Ops{
			acl.Read:   request.Query(tokenField, withSlot(slots, lookupWrapping)),
			acl.Update: request.Query(tokenField, withSlot(slots, lookupWrapping)),
		}},
	}
}

var policyRoutes = []request.Route{
	{Path: "sys/policies/acl" + request.OptionalSlash, Ops: request.Ops{acl.List: request.Read(listPolicies)}},
	{Path: "sys/policies/acl/" + nameVar, Canonicalize: canonicalPolicyName, Ops: request.Ops{
		acl.Read:   request.Query(policyFields, request.With(findPolicy, readPolicy)),
		acl.Update: policyWrite(policyFields, policyText),
		acl.Delete: request.Write(policyFields, deletePolicy),
	}},
	{
		Path: "sys/grove/policy-holders/" + nameVar, Canonicalize: canonicalPolicyName, Entrance: request.BySudo,
		Workload: request.LargeList, Ops: request.Ops{acl.Read: request.Read(readPolicyHolders)},
	},
	{Path: "sys/grove/inactive-templates", Ops: request.Ops{acl.Read: request.Read(listInactiveTemplates)}},
	{
		Path: "sys/policies/password" + request.OptionalSlash,
		Ops:  request.Ops{acl.List: request.Read(listPasswordPolicies)},
	},
	{
		Path: "sys/policies/password/" + nameVar + "/generate",
		Ops:  request.Ops{acl.Read: request.Read(request.With(namedPasswordPolicy, generatePassword))},
	},
	{Path: "sys/tools/hash", Ops: toolOps(engine.HashFields, engine.Hash)},
	{Path: "sys/tools/hash/{algorithm}", Ops: toolOps(engine.HashFields, engine.Hash)},
	{Path: "sys/tools/random", Ops: toolOps(engine.RandomFields, engine.Random)},
	{Path: "sys/tools/random/{source}", Ops: toolOps(engine.RandomFields, engine.Random)},
	{Path: "sys/tools/random/{source}/{bytes}", Ops: toolOps(engine.RandomFields, engine.Random)},
	{Path: "sys/policies/password/" + nameVar, Ops: request.Ops{
		acl.Read:   request.Query(passwordPolicyFields, request.With(namedPasswordPolicy, readPasswordPolicy)),
		acl.Update: request.Write(passwordPolicyFields, writePasswordPolicy),
		acl.Delete: request.Write(passwordPolicyFields, deletePasswordPolicy),
	}},
	{Path: "sys/policy" + request.OptionalSlash, Canonicalize: canonicalListSlash, Ops: request.Ops{
		acl.Read: request.Read(listOldPolicies),
		acl.List: request.Read(listOldPolicies),
	}},
	{Path: "sys/policy/" + nameVar, Canonicalize: canonicalPolicyName, Ops: request.Ops{
		acl.Read:   request.Query(oldPolicyFields, request.With(findPolicy, readOldPolicy)),
		acl.Update: policyWrite(oldPolicyFields, oldPolicyText),
		acl.Delete: request.Write(oldPolicyFields, deletePolicy),
	}},
	{Path: "sys/capabilities-self", Ops: request.Ops{acl.Update: request.Query(capabilityFields, capabilitiesSelf)}},
	{Path: "sys/capabilities", Ops: request.Ops{acl.Update: request.Query(capabilityFields, capabilities)}},
	{
		Path: "sys/capabilities-accessor",
		Ops:  request.Ops{acl.Update: request.Query(capabilityAccessorFields, capabilitiesAccessor)},
	},
	{Path: "sys/internal/ui/resultant-acl", Ops: request.Ops{acl.Read: request.Read(resultantACL)}},
}

var leaseRoutes = []request.Route{
	{Path: "sys/leases/lookup", Ops: request.Ops{
		acl.Update: request.Query(leaseField, request.With(leaseID, lookupLease)),
	}},
	{
		Path: "sys/leases/lookup/", Entrance: request.BySudo, Workload: request.LargeList,
		Ops: request.Ops{acl.List: request.Read(listLeases)},
	},
	{
		Path: "sys/leases/lookup/" + request.PrefixVar, Entrance: request.BySudo,
		Workload: request.LargeList, Ops: request.Ops{acl.List: request.Read(listLeases)},
	},
	{Path: "sys/leases/renew", Ops: renewOps},
	{Path: "sys/leases/renew/" + leaseIDVar, Ops: renewOps},
	{Path: "sys/leases/revoke", Ops: revokeOps},
	{Path: "sys/leases/revoke/" + leaseIDVar, Ops: revokeOps},
	prefixRoute("sys/leases/revoke-prefix/", revokePrefixOp),
	prefixRoute("sys/leases/revoke-force/", revokeForceOp),
	{Path: "sys/leases/tidy", Ops: request.Ops{acl.Update: request.Query(nil, revocation.Tidy)}},
	{
		Path: "sys/leases/count", Workload: request.LargeList,
		Ops: request.Ops{acl.Read: request.Query(irrevocableFields, countLeases)},
	},
	{
		Path: "sys/leases", Entrance: request.BySudo, Workload: request.LargeList,
		Ops: request.Ops{acl.Read: request.Query(irrevocableFields, listIrrevocable)},
	},
	{Path: "sys/grove/revocations", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
		acl.Read: request.Query(revocationFields, listRevocations),
	}},
	{Path: "sys/grove/revocations/" + revocationVar + "/retry", Entrance: request.BySudo, Ops: request.Ops{
		acl.Update: request.Write(nil, retryRevocation),
	}},
	{Path: "sys/grove/revocations/" + revocationVar + "/force", Entrance: request.BySudo, Ops: request.Ops{
		acl.Update: request.Write(nil, forceRevocation),
	}},
	{
		Path: "sys/grove/revocations/" + revocationVar, Entrance: request.BySudo,
		Ops: request.Ops{acl.Read: request.Read(readRevocation)},
	},
	{Path: "sys/renew", Ops: renewOps},
	{Path: "sys/renew/" + leaseIDVar, Ops: renewOps},
	{Path: "sys/revoke", Ops: revokeOps},
	{Path: "sys/revoke/" + leaseIDVar, Ops: revokeOps},
	prefixRoute("sys/revoke-prefix/", revokePrefixOp),
	prefixRoute("sys/revoke-force/", revokeForceOp),
}

var keyringRoutes = []request.Route{
	{Path: "sys/key-status", Ops: request.Ops{acl.Read: request.Read(keyStatus)}},
	{Path: "sys/rotate", Entrance: request.BySudo, Ops: request.Ops{acl.Update: request.Write(nil, rotateKey)}},
	{Path: "sys/rotate/keyring", Entrance: request.BySudo, Ops: request.Ops{acl.Update: request.Write(nil, rotateKey)}},
	{Path: "sys/rotate/config", Ops: request.Ops{
		acl.Read:   request.Query(rotateFields, readRotation),
		acl.Update: request.Write(rotateFields, writeRotation),
	}},
}

var auditRoutes = request.InAnyRole([]request.Route{
	{Path: "sys/audit", Entrance: request.BySudo, Ops: request.Ops{acl.Read: request.Read(listAudit)}},
	{Path: "sys/audit/" + mountPathVar, Canonicalize: canonicalMountPath, Entrance: request.BySudo, Ops: request.Ops{
		acl.Update: request.Write(auditFields, enableAudit),
		acl.Delete: request.Write(nil, disableAudit),
	}},
	{Path: "sys/audit-hash/" + mountPathVar, Canonicalize: canonicalMountPath, Ops: request.Ops{
		acl.Update: request.Query(auditHashFields, auditHash),
	}},
	{
		Path: "sys/config/auditing/request-headers", Entrance: request.BySudo,
		Ops: request.Ops{acl.Read: request.Read(listAuditHeaders)},
	},
	{Path: "sys/config/auditing/request-headers/{header:[^/]+}", Entrance: request.BySudo,
		Canonicalize: canonicalLowerCase, Ops: request.Ops{
			acl.Read:   request.Read(readAuditHeader),
			acl.Update: request.Write(auditHeaderFields, putAuditHeader),
			acl.Delete: request.Write(nil, deleteAuditHeader),
		}},
})

var mountRoutes = []request.Route{
	{Path: "sys/auth", Ops: request.Ops{acl.Read: request.Read(listAuth)}},
	{Path: "sys/auth/" + mountPathVar + "/tune", Canonicalize: canonicalMountPath, Entrance: request.BySudo,
		Ops: request.Ops{
			acl.Read:   request.Read(authMounts.showTune),
			acl.Update: request.Write(tuneFields, authMounts.tuneMount),
		}},
	{Path: "sys/auth/" + mountPathVar, Canonicalize: canonicalMountPath, Entrance: request.BySudo, Ops: request.Ops{
		acl.Read:   request.Query(enableFields, authMounts.readMount),
		acl.Update: request.Write(enableFields, enableAuth).WithImplied(impliedType),
		acl.Delete: request.Write(enableFields, disableAuth),
	}},
	{
		Path: "sys/remount", Entrance: request.BySudo, PlainFields: []string{"from", "to"},
		Ops: request.Ops{acl.Update: request.Write(remountFields, remount)},
	},
	{Path: "sys/remount/status/{migration_id:.+}", Ops: request.Ops{acl.Read: request.Read(remountStatus)}},
	{Path: "sys/locked-users", Ops: request.Ops{acl.Read: request.Query(lockedUserFields, listLockedUsers)}},
	{Path: "sys/locked-users/{mount_accessor}/unlock/{alias_identifier:.+}", Ops: request.Ops{
		acl.Update: request.Write(unlockFields, unlockUser),
	}},
	{Path: "sys/mounts", Ops: request.Ops{acl.Read: request.Read(listMounts)}},
	{Path: "sys/mounts/auth/" + mountPathVar + "/tune", Canonicalize: canonicalMountPath, Entrance: request.BySudo,
		Ops: request.Ops{
			acl.Read:   request.Read(authMounts.showTune),
			acl.Update: request.Write(tuneFields, authMounts.tuneMount),
		}},
	{Path: "sys/mounts/" + mountPathVar + "/tune", Canonicalize: canonicalMountPath, Ops: request.Ops{
		acl.Read:   request.Read(secretMounts.showTune),
		acl.Update: request.Write(tuneFields, secretMounts.tuneMount),
	}},
	{Path: "sys/mounts/" + mountPathVar, Canonicalize: canonicalMountPath, Ops: request.Ops{
		acl.Read:   request.Query(enableFields, secretMounts.readMount),
		acl.Update: request.Write(enableFields, enableSecret).WithImplied(impliedType),
		acl.Delete: request.Write(enableFields, disableSecret),
	}},
}

func visibleMountRoutes() []request.Route {
	return []request.Route{
		{
			Path: "sys/internal/ui/mounts", Entrance: request.ByOptionalToken,
			Ops: request.Ops{acl.Read: request.Read(listVisibleMounts)},
		},
		{Path: request.MountLookupPath + mountPathVar, Entrance: request.ByOptionalToken, Ops: request.Ops{
			acl.Read: request.Query(engine.Fields{"path": engine.Text}, findVisibleMount).AlsoLocally(),
		}},
	}
}

// These operations have several paths each.
var (
	renewOps = request.Ops{
		acl.Update: request.WriteWithReplay(renewLeaseFields, request.With(leaseID, renewLease), replayLeaseRenewal).AsFrequent(),
	}
	revokeOps = request.Ops{
		acl.Update: request.Write(revokeLeaseFields, request.With(leaseID, revokeLease)).AsFrequent().WithDryRun(leaseTargets),
	}
	revokePrefixOp = request.WriteWithReplay(syncField, request.With(revocationPrefix, revokePrefix), showRevokedPrefix).
			WithDryRun(prefixTargets)
	revokeForceOp = request.WriteWithReplay(syncField, request.With(revocationPrefix, revokeForce), showRevokedPrefix).
			WithDryRun(forceTargets)
)

// prefixRoute returns a route that revokes all leases below a prefix.
func prefixRoute(path string, op request.Operation) request.Route {
	return request.Route{
		Path: path + request.PrefixVar, Canonicalize: canonicalPrefix, Entrance: request.BySudo,
		Ops: request.Ops{acl.Update: op},
	}
}
