package wire

import "testing"

func TestTokenLabel(t *testing.T) {
	pod := map[string]string{"service_account_namespace": "shop", "service_account_name": "cart"}
	for _, c := range []struct {
		token       TokenData
		owner, want string
	}{
		{TokenData{Path: "auth/userpass/login/amy", DisplayName: "userpass-amy"}, "Amy Adams", "Amy Adams"},
		{TokenData{Path: "auth/eu/staff/login/amy", DisplayName: "eu-staff-amy"}, "entity_8ce3e8e2", "eu/staff:amy"},
		{TokenData{Path: "auth/ci/login", DisplayName: "ci", Meta: map[string]string{"role_name": "build"}}, "", "ci:build"},
		{TokenData{Path: "auth/k8s/login", DisplayName: "k8s-shop-cart", Meta: pod}, "", "k8s:shop/cart"},
		{TokenData{Path: "auth/jwt/login", DisplayName: "jwt-eve", Meta: pod}, "", "jwt:eve"},
		{TokenData{Path: "sys/grove/access/request/prod", DisplayName: "userpass-amy"}, "amy", "prod token of amy"},
		{TokenData{Path: "sys/grove/ticket/approval", DisplayName: "userpass-bob"}, "Bob Brown", "approval of Bob Brown"},
		{TokenData{Path: "sys/grove/ticket/request", DisplayName: "userpass-amy"}, "", "request of userpass-amy"},
		{TokenData{Path: "auth/token/create/job", DisplayName: "token", Role: "job"}, "amy", "job token of amy"},
		{TokenData{Path: "auth/token/create", DisplayName: "token", Meta: pod}, "", "token"},
		{TokenData{Path: "auth/token/create", DisplayName: "token-K-ln", FullName: "token-Köln"}, "amy", "token-Köln"},
	} {
		if got := c.token.Label(c.owner); got != c.want {
			t.Errorf("%s at %s with the owner %q: got %q, want %q", c.token.DisplayName, c.token.Path, c.owner, got, c.want)
		}
	}
}

func TestEntityLabel(t *testing.T) {
	meta := map[string]string{"role_name": "build", "service_account_namespace": "shop", "service_account_name": "cart"}
	disabled := Alias{Name: "old", MountAccessor: "auth_ldap_1"}
	for mountType, want := range map[string]string{"approle": "m:build", "kubernetes": "m:shop/cart", "jwt": "m:4711"} {
		aliases := []Alias{disabled, {Name: "4711", MountPath: "auth/m/", MountType: mountType, Metadata: meta}}
		if got := EntityLabel("entity_8ce3e8e2", aliases); got != want {
			t.Errorf("%s: got %q, want %q", mountType, got, want)
		}
	}
}
