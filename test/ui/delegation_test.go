package ui

import "testing"

func TestDelegationPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("PUT", "sys/policies/acl/shop", obj{"policy": `path "app/*" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"] }`})
	s.api("PUT", "sys/policies/acl/no-payroll", obj{"policy": `path "app/payroll/*" { capabilities = ["deny"] }`})
	owner := s.createChild(s.Root, obj{"policies": []string{"shop", "no-payroll"}})
	agent := s.createChild(owner.id, obj{"policies": []string{"shop"}, "allow": []string{"read:app/*"}, "deny": []string{"app/<b>"}, "max_depth": 0})

	root := s.signIn(s.Root)
	limits := []string{"read:app/*", "app/<b>", "At most 0", "no-payroll"}
	root.get("/ui/tokens/"+agent.accessor).want(200, limits...)
	s.signIn(agent.id).get("/ui/tokens/self").want(200, limits...)
	root.get("/ui/policy-tester?path=app/payroll/1&accessor="+agent.accessor).want(200, "Denied", "The ancestor "+owner.accessor, "no-payroll, line 1")

	root.get("/ui/switches").want(200, `href="/ui/switches/delegation"`, "only what its ancestors may")
	root.get("/ui/delegation").want(200, "Enforced.", agent.accessor, "app/payroll/*")
	root.get("/ui/switches/delegation").want(200, `href="/ui/switches/delegation/stop"`).wantNo("<button id=\"switch\"")
	root.get("/ui/switches/delegation/stop").want(200, "Stop enforcing delegation?", "1 object</a> now", "Cancel")
	root.get("/ui/switches/delegation").want(200, "Enforced.")
	s.signIn(owner.id).post("/ui/switches/delegation/stop", nil).want(403)
	root.post("/ui/switches/delegation/stop", nil).want(200, "Not enforced.", "Loses read on app/payroll/*")
	root.get("/ui/switches/delegation/stop").want(200, "Not enforced.")
	s.signIn(owner.id).post("/ui/switches/delegation", nil).want(403)
	root.post("/ui/switches/delegation", nil).want(200, "Enforced.")
}
