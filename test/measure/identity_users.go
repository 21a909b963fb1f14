package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/tokengrove/grove/test/grovetest"
)

// activeUsers is the number of users that send requests.
const activeUsers = 1000

// userCluster is a cluster of three nodes with its active users.
type userCluster struct {
	*grovetest.Cluster
	users []user
}

// user is an AppRole with its credentials. Its entity has the same name.
type user struct{ name, secretID, token string }

func userName(i int) string { return fmt.Sprintf("user-%07d", i) }

type object = map[string]any

// startUserCluster starts three nodes and creates the users. Their policy grants each its folder.
func (l *lab) startUserCluster(ctx context.Context) (*userCluster, error) {
	nodes, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	c := &userCluster{nodes, make([]user, activeUsers)}
	return c, c.prepare(ctx, `path "app/users/{{identity.entity.name}}/*" { capabilities = ["read"] }`)
}

func (c *userCluster) prepare(ctx context.Context, policy string) error {
	writes := map[string]object{
		"sys/auth/approle": {"type": "approle"}, "sys/auth/userpass": {"type": "userpass"},
		"sys/policies/acl/folder": {"policy": policy},
	}
	for i := range groupPolicies {
		writes["sys/policies/acl/"+groupPolicy(i)] = object{
			"policy": fmt.Sprintf(`path "app/shared/%d/*" { capabilities = ["read"] }`, i),
		}
	}
	for path, body := range writes {
		if _, err := c.post(ctx, path, body); err != nil {
			return err
		}
	}
	return c.forEachUser(func(i int, u *user) error {
		u.name = userName(i)
		role := "auth/approle/role/" + u.name
		if _, err := c.post(ctx, role,
			object{"role_id": u.name, "token_policies": "folder", "token_ttl": "1h"}); err != nil {
			return err
		}
		r, err := c.post(ctx, role+"/secret-id", object{})
		u.secretID = r.Text("data", "secret_id")
		return err
	})
}

// post sends a request with the root token to the first node.
func (c *userCluster) post(ctx context.Context, path string, body object) (grovetest.Response, error) {
	r, err := c.Nodes[0].Call(ctx, http.MethodPost, path, c.Root, body)
	if err == nil && r.Status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %d %s", path, r.Status, r.Raw)
	}
	return r, err
}

func (c *userCluster) forEachUser(do func(i int, u *user) error) error {
	return inParallel(func(worker int) (err error) {
		for i := worker; i < len(c.users) && err == nil; i += userClients {
			err = do(i, &c.users[i])
		}
		return err
	})
}

// inParallel calls do once for each client, and returns one of the errors.
func inParallel(do func(client int) error) error {
	errs := make([]error, userClients)
	var running sync.WaitGroup
	for i := range userClients {
		running.Go(func() { errs[i] = do(i) })
	}
	running.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}

// logIn gives each user a token.
func (c *userCluster) logIn(ctx context.Context) error {
	return c.forEachUser(func(_ int, u *user) error {
		r, err := c.post(ctx, "auth/approle/login", object{"role_id": u.name, "secret_id": u.secretID})
		u.token = r.Text("auth", "client_token")
		return err
	})
}
