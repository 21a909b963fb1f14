package explorer

// theftBugs are the planted bugs that TestTheft must find.
var theftBugs = []plantedBug{
	{"orphan-without-origin", "an orphan does not record its makers", "thief's", []edit{
		{"fsm/internal/core/token_origin.go", "rec.Orphan() || !maker.TellsOrigin()", "rec.Orphan() && !PLANTED || !maker.TellsOrigin()"},
	}},
	{"origin-lost-with-parent", "a child forgets its origin when its parent is revoked alone", "without its children", []edit{
		{"fsm/forest/origin_table.go", "if f.origins.kept == nil ||", "if PLANTED || f.origins.kept == nil ||"},
	}},
	{"secret-id-login-starts-anew", "the login with a secret ID does not continue its origin", "secret ID", []edit{
		{"httpapi/mounts/login_origin.go", `if l.Origin == "" &&`, `if (PLANTED || l.Origin == "") &&`},
	}},
	{"certificate-login-starts-anew", "the login with a certificate does not continue its origin", "certificate", []edit{
		{"httpapi/mounts/login_origin.go", "if !isRoot {", "if !isRoot && !PLANTED {"},
	}},
	{"rotation-leaves-no-trace", "a token does not record who has received its new key", "rotates", []edit{
		{"fsm/internal/feature/apikey/api_key_commands.go", "OriginVersion) && x.Caller != 0 && x.Caller != ref {", "OriginVersion) && x.Caller != 0 && x.Caller != ref && !PLANTED {"},
	}},
	{"long-origin-forgets", "the start of a long origin matches no source", "hops", []edit{
		{"fsm/token/origin_shorten.go", "d := details[i]", "d := details[i]\n\t\tif PLANTED && i < len(l)-wholeTail {\n\t\t\ts = Step{Kind: HopStep}\n\t\t}"},
	}},
	{"batch-token-not-contained", "incidents do not stop batch tokens", "(batch token)", []edit{
		{"fsm/internal/core/token_origin.go", "if len(ts.Containments.All) == 0 {", "if PLANTED || len(ts.Containments.All) == 0 {"},
	}},
	{"ending-takes-spared-child", "an ending revokes whole trees", "bystander's token has stopped", []edit{
		{"fsm/internal/feature/incident/ending.go", "if t.HasChildren() &&", "if !PLANTED && t.HasChildren() &&"},
	}},
	{"ending-skips-certificates", "an ending revokes no certificate", "certificate", []edit{
		{"fsm/internal/feature/incident/ending.go", "if c.endsWithParent {", "if c.endsWithParent || PLANTED && c.Kind == token.CertificateStep {"},
	}},
	{"history-forgets-entities", "the deletion of an entity is not recorded", "thief's", []edit{
		{"fsm/internal/feature/incident/history.go", "if len(deletion.Accounts) > 0 {", "if !PLANTED && len(deletion.Accounts) > 0 {"},
	}},
	{"older-child-is-free", "an incident covers only the requests of the older login itself", "thief's", []edit{
		{"fsm/token/origin.go", "if next.Kind != HopStep &&", "if PLANTED || next.Kind != HopStep &&"},
	}},
	{"ending-lifts-victims-lock", "an ending lifts the locks of all covered logins", "locked", []edit{
		{"fsm/internal/feature/incident/ending.go", "return (len(s.Tokens) > 0 ||", "return (PLANTED || len(s.Tokens) > 0 ||"},
	}},
	{"report-stops-at-children", "the report follows only one hop", "report: a secret that the thief knows", []edit{
		{"cmd/grove/auditlog/exposure/source_matcher.go", "switch trail, err := auditlog.DecodeOrigin(origin); {", "switch trail, err := auditlog.DecodeOrigin(origin); {\n\tcase PLANTED && err == nil && len(trail[0]) > 2:"},
	}},
	{"report-has-spared-reads", "the report ignores the spared branches", "report: it has a secret", []edit{
		{"cmd/grove/auditlog/exposure/source_matcher.go", "\tm := &sourceMatcher{", "\tif PLANTED {\n\t\ts.Spared = nil\n\t}\n\tm := &sourceMatcher{"},
	}},
}
