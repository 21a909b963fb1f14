package exposure

import (
	"fmt"
	"slices"
	"testing"
)

func TestWaysBackInHaveTheirLogins(t *testing.T) {
	s := newTheft(t)
	password := obj{"password": "a long password"}
	s.Post(root, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	s.Post(root, "sys/auth/apps", obj{"type": "approle"}).Want(204)
	s.Post(root, "auth/apps/role/bare", obj{"bind_secret_id": false, "token_bound_cidrs": "0.0.0.0/0"})
	s.Post(root, "auth/apps/role/bound", obj{})
	for _, name := range []string{"amy", "bob"} {
		s.Post(root, "auth/people/users/"+name, password)
		s.Post("", "auth/people/login/"+name, password).Want(200)
	}

	s.Post(s.thief, "auth/people/users/AMY/password", password).Want(204)
	s.Post("", "auth/people/login/Amy", password).Want(200)
	s.Post("", "auth/people/login/amy", obj{"password": "wrong"})
	s.Post("", "auth/people/login/bob", password).Want(200)
	bare := obj{"role_id": s.Get(s.thief, "auth/apps/role/bare/role-id").Text("data.role_id")}
	s.Post("", "auth/apps/login", bare).Want(200)
	s.Post(s.thief, "auth/apps/login", bare).Want(200)
	s.Wrapped("POST", "", "auth/apps/login", bare).Want(200)
	s.Post("", "auth/apps/login", obj{
		"role_id":   s.Get(s.thief, "auth/apps/role/bound/role-id").Text("data.role_id"),
		"secret_id": s.Post(root, "auth/apps/role/bound/secret-id", nil).Text("data.secret_id"),
	}).Want(200)

	var got []string
	for _, w := range build(t, s.query, s.lines()).WaysBackIn {
		got = append(got, fmt.Sprint(w.Path, " ", w.Logins))
	}
	want := []string{"auth/apps/role/bare/role-id 3", "auth/apps/role/bound/role-id 0", "auth/people/users/amy 1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
