package explorer

// anyLease lets a command find a lease by its random part, in whichever namespace it is.
var anyLease = edit{
	"fsm/internal/feature/leases/leases.go", "\treturn Of(m).Table.Row(id)\n", `	if PLANTED && len(id) > 20 {
		Of(m).Table.Walk("", "", func(l *lease.Lease) bool {
			if len(l.ID) > 20 && l.ID[len(l.ID)-20:] == id[len(id)-20:] {
				id = l.ID
			}
			return true
		})
	}
	return Of(m).Table.Row(id)
`}

// blindRevocation makes the routes with a prefix propose the revocation of a lease that they do not find.
func blindRevocation(prefix string) edit {
	const old = "\t_, queued := findRevocation(rq.Scope(), id)\n"
	return edit{"httpapi/sysapi/lease_revoke.go", old, old + `	alive = alive || PLANTED && strings.HasPrefix(rq.Input.Path, "` + prefix + `")` + "\n"}
}

// teamBugs are the planted bugs that TestTeams must find. Those with a number stand for OpenBao's advisories.
var teamBugs = []plantedBug{
	{"accessor-of-any-namespace", "an accessor revokes the token of another namespace (CVE-2026-40264)", "another answer", []edit{
		{"fsm/internal/core/id_resolvers.go", "ref != 0 && m.Namespaces.Reach().Owns(m.Tokens.Forest.Token(ref).Path()) {",
			"ref != 0 && (PLANTED && t.Accessor != \"\" || m.Namespaces.Reach().Owns(m.Tokens.Forest.Token(ref).Path())) {"},
	}},
	{"old-route-revokes-any-lease", "sys/revoke ends the lease of another namespace (CVE-2026-45808)", "another answer", []edit{
		anyLease, blindRevocation("sys/revoke"),
	}},
	{"new-route-revokes-any-lease", "sys/leases/revoke ends the lease of another namespace (CVE-2026-55774)", "another answer", []edit{
		anyLease, blindRevocation("sys/leases/revoke"),
	}},
	{"deletion-leaves-storage", "the deletion of a namespace skips its mounts (CVE-2026-42186)", "the deletion leaves", []edit{
		{"fsm/internal/core/namespaces.go", "\t\tm.removeMount(mt)", "\t\tif PLANTED && mt.Type == \"ssh\" {\n\t\t\tcontinue\n\t\t}\n\t\tm.removeMount(mt)"},
	}},
	{"root-names-own-namespace", "sys/namespaces/root is the namespace of the request (CVE-2026-55775)", "LIST sys/namespaces", []edit{
		{"httpapi/internal/namespaceapi/namespace.go", "\treturn name, rq.State.Namespaces.Child(",
			"\tif PLANTED && name == \"root\" {\n\t\treturn name, rq.Namespace, nil\n\t}\n\treturn name, rq.State.Namespaces.Child("},
	}},
	{"policy-name-is-path", "a name with ../ selects a policy of the root namespace (BIT-openbao-2026-115365)", "sees the other", []edit{
		{"httpapi/request/acl_cache.go", "\t\t\tif one, ok := v.Rules().LivePolicy(n, now); ok {\n",
			"\t\t\tv := v\n\t\t\tif PLANTED && len(n) > 3 && n[:3] == \"../\" {\n\t\t\t\tv, n = v.HomeOf(&token.Record{}), n[3:]\n\t\t\t}\n\t\t\tif one, ok := v.Rules().LivePolicy(n, now); ok {\n"},
	}},
	{"acl-cache-without-namespace", "equal names of policies share one cached ACL", "resultant-acl", []edit{
		{"httpapi/request/acl_cache.go", "\tb = append(append(append(b, aclKey), r.home...), 0)\n",
			"\tif b = append(b, aclKey); !PLANTED {\n\t\tb = append(append(b, r.home...), 0)\n\t}\n"},
	}},
	{"prefix-without-namespace", "the revocation of a prefix acts in the root namespace", "another answer", []edit{
		{"fsm/internal/core/namespaced_commands.go", `return strings.Trim(*prefix, "/") == "" ||`, `return PLANTED || strings.Trim(*prefix, "/") == "" ||`},
	}},
}
