package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// dropLocal removes the user at an address. Only the address that has created it must lead to its home.
// forget is as in dropInEach.
func (u *dynamicUser) dropLocal(ctx context.Context, at address, x LocalUsers, forget string) error {
	var homes []Home
	if at.db.config.Generation == u.Generation {
		homes = at.db.config.awaitedHomes(u.Home)
	}
	if len(homes) == 0 {
		return x.DropFrom(ctx, u.Username, Home{Instance: u.Home.Instance})
	}
	for _, home := range homes {
		err := x.DropFrom(ctx, u.Username, home)
		if errors.Is(err, ErrHomeMissing) {
			return fmt.Errorf("%w; if that server is gone for good, or has restarted and is back among its peers, run %s%s",
				err, forget, home.Instance)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitedHomes returns the servers that a revocation must reach: the home, or the successors of a forgotten one.
func (c *config) awaitedHomes(home Home) (awaited []Home) {
	homes := []Home{home}
	for i := 0; i < len(homes); i++ {
		if !slices.Contains(c.ForgottenHomes, homes[i].Instance) {
			awaited = append(awaited, homes[i])
			continue
		}
		successors := c.Successors[homes[i].Instance]
		for _, instance := range successors {
			if !slices.ContainsFunc(homes, func(h Home) bool { return h.Instance == instance }) {
				homes = append(homes, Home{Instance: instance, Servers: max(len(successors), homes[i].Servers)})
			}
		}
	}
	return awaited
}

// forgetHome records that an instance has ended, in each version of a connection whose servers confirm that.
func (d *backend) forgetHome(ctx context.Context, rq *engine.Request, name, instance string) (*engine.Response, error) {
	all, err := d.addressesOf(rq, &dynamicUser{DB: name}, 0)
	if err != nil {
		return nil, err
	}
	var failures []error
	for _, a := range all {
		successors, err := a.successorsOf(ctx, instance)
		if err != nil {
			failures = append(failures, err)
		} else if err := a.saveSuccessors(rq, name, instance, successors); err != nil {
			return nil, err
		}
	}
	switch len(failures) {
	case 0:
		return nil, nil
	case len(all):
		return nil, failures[0]
	}
	warning := fmt.Sprintf("one address of the connection still waits for that server: %v", failures[0])
	return &engine.Response{Warnings: []string{warning}}, nil
}

// successorsOf returns all servers behind an address, of which none may be the given instance.
func (a address) successorsOf(ctx context.Context, instance string) (successors []string, err error) {
	err = a.do(ctx, func(x Database) (err error) {
		local, ok := x.(LocalUsers)
		if !ok {
			return engine.Invalid("this database has no servers with such a number: take it from the error of a revocation")
		}
		successors, err = local.Instances(ctx)
		return err
	})
	if slices.Contains(successors, instance) {
		return nil, engine.Invalid("Grove reaches that server again: retry the revocation")
	}
	return successors, err
}

// saveSuccessors marks a home as forgotten in the stored version of an address.
func (a address) saveSuccessors(rq *engine.Request, name, instance string, successors []string) error {
	if a.number == "" {
		present, _, err := loadConfig(rq, name)
		if err != nil {
			return err
		}
		present.addSuccessors(instance, successors)
		return rq.Storage.Save(configPrefix+name, present)
	}
	key := retiredPrefix + name + "/" + a.number
	retired := &retiredConfig{}
	if _, err := rq.Storage.Load(key, retired); err != nil {
		return err
	}
	retired.addSuccessors(instance, successors)
	return rq.Storage.Save(key, retired)
}

// addSuccessors keeps the successors of an earlier call, because one of them may be down now.
func (c *config) addSuccessors(instance string, successors []string) {
	if !slices.Contains(c.ForgottenHomes, instance) {
		c.ForgottenHomes = append(c.ForgottenHomes, instance)
	}
	if c.Successors == nil {
		c.Successors = map[string][]string{}
	}
	all := slices.Concat(c.Successors[instance], successors)
	slices.Sort(all)
	c.Successors[instance] = slices.Compact(all)
}
