package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// expiryGrace keeps a user valid slightly longer than its lease, to tolerate clock skew.
const expiryGrace = 5 * time.Second

// userExpiry returns the time until which the database accepts the user of a lease.
func userExpiry(rq *engine.Request, leaseExpiry time.Time) time.Time {
	expiry := leaseExpiry.Add(expiryGrace)
	if rq.LeaseLimit != 0 && expiry.After(rq.Time(rq.LeaseLimit)) {
		return rq.Time(rq.LeaseLimit)
	}
	return expiry
}

// dynamicUser is the Secret.Internal of a database lease.
type dynamicUser struct {
	Role       string   `json:"role"`
	DB         string   `json:"db"`
	Username   string   `json:"username"`
	Revocation []string `json:"revocation,omitempty"` // used if the role is deleted
	Generation int      `json:"place,omitempty"`      // config.Generation at creation
	Hosts      []string `json:"hosts,omitempty"`      // see HostUsers
	Home       Home     `json:"home,omitzero"`        // see LocalUsers
}

// drop removes the user. creation has the present statements of its role, if any.
func (u *dynamicUser) drop(ctx context.Context, x Database, creation []string) error {
	accounts, ok := x.(HostUsers)
	if !ok {
		return x.Drop(ctx, u.Username, u.Revocation)
	}
	hosts := Hosts{Names: u.Hosts, Certain: len(u.Hosts) > 0}
	if !hosts.Certain {
		hosts.Names = accounts.Hosts(creation)
	}
	return accounts.DropAt(ctx, u.Username, hosts, u.Revocation)
}

// maxReplicaPause is the last pause of awaitReplica, which thus waits for about 2.5 seconds.
const maxReplicaPause = 1280 * time.Millisecond

// awaitReplica waits until a replica has received the lock-out or drop that runs at another address at the same time.
func (u *dynamicUser) awaitReplica(ctx context.Context, x Replicated) error {
	for pause := 20 * time.Millisecond; ; pause *= 2 {
		ended, err := x.EndAtReplica(ctx, u.Username)
		if ended {
			return nil
		}
		if pause > maxReplicaPause || ctx.Err() != nil {
			return cmp.Or(err, engine.Unreachable("the database is read-only, and still has user %q", u.Username))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// endAtReplicas locks the user out at all addresses, and ends its sessions at the earlier ones that are read-only;
// see Orphaning. It returns the numbers of those replicas. It reports no failure, because the drop repeats each step.
func (u *dynamicUser) endAtReplicas(ctx context.Context, all []address) (ended []string) {
	if !slices.ContainsFunc(all, func(a address) bool { return a.superseded }) {
		return nil
	}
	ctx, cancel := remote.Replica.Start(ctx)
	defer cancel()
	var mu sync.Mutex
	_ = dropInEach(ctx, all, "", func(at address, x Database) error {
		server, ok := x.(Orphaning)
		if !ok {
			return nil
		}
		if err := server.LockOut(ctx, u.Username); !at.superseded || !errors.Is(err, ErrReadOnly) {
			return err
		}
		if err := u.awaitReplica(ctx, server); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		ended = append(ended, at.number)
		return nil
	})
	return ended
}

// locate checks that the database answers, and records where a revocation will find the user.
func (u *dynamicUser) locate(ctx context.Context, x Database, creation []string) (err error) {
	switch x := x.(type) {
	case HostUsers:
		u.Hosts = x.Hosts(creation)
	case LocalUsers:
		u.Home, err = x.Home(ctx)
		return err
	}
	return x.Ping(ctx)
}

// Target implements engine.Targeted. It returns the name and generation of the connection, and any Home of the
// user: a former primary that is down must not delay the users of its successor.
func (d *backend) Target(l *engine.Lease) string {
	user := &dynamicUser{}
	if l.Load(user) != nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprintf("%s %d %s", user.DB, user.Generation, user.Home.Instance))
}

// MaxDrops limits the connections of a mass revocation. Servers drop one user at a time, so further connections
// would only wait, and take those that the applications need.
const MaxDrops = 8

// movedRevocations is the number of concurrent revocations of users that have several addresses. They queue at the
// pool of each address, so one that hangs or is slow holds only its own connections. It is half of what the leader
// runs for all targets.
const movedRevocations = 256

// Connections implements engine.Pooled. It returns how many connections of the leader's pool drop users, or
// movedRevocations.
func (d *backend) Connections(rq *engine.Request, l *engine.Lease) int {
	user := &dynamicUser{}
	if l.Load(user) != nil {
		return 0
	}
	switch all, _ := d.addressesOf(rq, user, l.Issued); {
	case len(all) > 1:
		return movedRevocations
	case len(all) == 0 || all[0].db == nil:
		return 0 // Revoke reports the error
	default:
		db := all[0].db
		c, err := db.connection(db.outside, db.plugin, "")
		if err != nil {
			return 0
		}
		return db.workerConnections(c)
	}
}

// issue creates a dynamic user with a lease.
func (d *backend) issue(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("name")
	r, err := loadRole(rq, name)
	if err != nil {
		return nil, err
	}
	db, err := d.load(rq, r.DB)
	if err != nil {
		return nil, err
	}
	if err := db.checkRoleAllowed(name, r.DB); err != nil {
		return nil, err
	}
	user := &dynamicUser{Role: name, DB: r.DB, Revocation: r.Revocation, Generation: db.config.Generation}
	if user.Username, err = db.config.newUsername(rq, name, db.usernameLength()); err != nil {
		return nil, err
	}
	if external, ok := db.plugin.(*externalPlugin); ok && db.config.UsernameTemplate == "" {
		user.Username = external.nameRule().apply(user.Username)
	}
	password, err := db.config.newPassword(rq)
	if err != nil {
		return nil, err
	}
	// Detect an unavailable database before writing an intent, which would have to be revoked.
	if err := db.do(ctx, func(x Database) error { return user.locate(ctx, x, r.Creation) }); err != nil {
		return nil, err
	}
	rs := &engine.Response{
		Data:   map[string]any{"username": user.Username, "password": password},
		Secret: &engine.Secret{TTL: r.DefaultTTL, MaxTTL: r.MaxTTL, Internal: user},
	}
	rs.Secret.Make = func(ctx context.Context, until time.Time) error {
		u := User{
			Name: user.Username, Password: password, Expires: userExpiry(rq, until),
			issuance: &issuance{role: r, user: user, response: rs},
		}
		return db.do(ctx, func(x Database) error { return x.Create(ctx, u, r.Creation) })
	}
	return rs, nil
}

// issuance is the request for a dynamic user, whose intent is stored.
type issuance struct {
	role     *role
	user     *dynamicUser
	response *engine.Response
}

// rename puts the name that a plugin has chosen into the lease and into the response.
func (i *issuance) rename(ctx context.Context, name string) error {
	amend := i.response.Secret.Amend
	if amend == nil {
		return errors.New("that is possible once all servers run this release")
	}
	i.user.Username = name
	i.response.Data["username"] = name
	return amend(ctx)
}

// checkRoleAllowed returns an error unless role matches the connection's allowed_roles.
func (db *database) checkRoleAllowed(role, name string) error {
	if slices.ContainsFunc(db.config.AllowedRoles, func(glob string) bool { return engine.Glob(glob, role) }) {
		return nil
	}
	return engine.Invalid("%q is not an allowed role: allowed_roles of connection %q has to name it, or \"*\"",
		role, name)
}

// Renew implements engine.LeaseEngine, using the role's current settings.
func (d *backend) Renew(_ context.Context, rq *engine.Request, l *engine.Lease) (*engine.Renewal, error) {
	user := &dynamicUser{}
	if err := l.Load(user); err != nil {
		return nil, err
	}
	r, err := loadRole(rq, user.Role)
	if err != nil {
		return nil, err
	}
	all, err := d.addressesOf(rq, user, l.Issued)
	if err != nil {
		return nil, err
	}
	return &engine.Renewal{TTL: r.DefaultTTL, MaxTTL: r.MaxTTL, Make: func(ctx context.Context, until time.Time) error {
		renew := func(x Database) error { return x.Renew(ctx, user.Username, userExpiry(rq, until), r.Renewal) }
		return renewInEach(ctx, all, renew)
	}}, nil
}

// Revoke implements engine.LeaseEngine. It drops the user with the role's current statements, or
// with those stored in the lease if the role is gone or uses another connection.
func (d *backend) Revoke(ctx context.Context, rq *engine.Request, l *engine.Lease) error {
	user := &dynamicUser{}
	if err := l.Load(user); err != nil {
		return err
	}
	r := &role{}
	switch ok, err := rq.Storage.Load(rolePrefix+user.Role, r); {
	case err != nil:
		return err
	case ok && r.DB == user.DB:
		user.Revocation = r.Revocation
	}
	all, err := d.addressesOf(rq, user, l.Issued)
	if err != nil {
		return err
	}
	endedReplicas := user.endAtReplicas(ctx, all)
	var mu sync.Mutex
	forget := fmt.Sprintf("grove write %sforget-address/%s number=", rq.Mount.Path, user.DB)
	drop := func(at address, x Database) (err error) {
		if local, ok := x.(LocalUsers); ok {
			err = user.dropLocal(ctx, at, local, forget)
		} else {
			err = user.drop(ctx, x, r.Creation)
		}
		if replica, ok := x.(Replicated); ok && at.superseded && errors.Is(err, ErrReadOnly) {
			if slices.Contains(endedReplicas, at.number) {
				return nil
			}
			err = user.awaitReplica(ctx, replica)
		}
		if notice, ok := errors.AsType[Notice](err); ok {
			mu.Lock()
			defer mu.Unlock()
			l.Notices = append(l.Notices, string(notice))
			return nil
		}
		return err
	}
	return dropInEach(ctx, all, forget, drop)
}
