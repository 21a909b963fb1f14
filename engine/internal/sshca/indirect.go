package sshca

import "github.com/tokengrove/grove/engine"

// roleDefault is a value that a role supplies. Its method tells the ACL that the caller has not sent it.
type roleDefault[T string | []string] struct{ value T }

func (d roleDefault[T]) Default() any { return d.value }

// defaultPrincipals shows policies the principals that a request without any gets.
func defaultPrincipals(rq *engine.Request) []map[string]any {
	r, err := requireRole(rq, rq.Text("role"), caRole)
	if err != nil || len(requestedPrincipals(rq)) > 0 || rq.Text("cert_type") == "host" {
		return nil
	}
	defaultUsers, _, _ := r.principalLists()
	users, _ := defaultUsers.expand(&rq.Client) // the handler refuses an unusable template
	return []map[string]any{{"valid_principals": roleDefault[[]string]{users}}}
}

// defaultUsername is defaultPrincipals for a one-time password.
func defaultUsername(rq *engine.Request) []map[string]any {
	r, err := requireRole(rq, rq.Text("role"), otpRole)
	if err != nil || rq.Text("username") != "" {
		return nil
	}
	return []map[string]any{{"username": roleDefault[string]{r.DefaultUser}}}
}
