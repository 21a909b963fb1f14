package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// address is a version of a connection at which a user may exist. A database that moves takes its users along.
type address struct {
	db     *database // nil if err is set
	err    error
	number string // the name of its retiredConfig, or "" for the present connection
	until  time.Time
	// superseded is true if the connection has pointed to another database since. A replica may answer here.
	superseded bool
}

// addressesOf returns the versions that a user's connection has had since issued, without the forgotten ones.
// The version that has created the user comes first.
func (d *backend) addressesOf(rq *engine.Request, user *dynamicUser, issued token.Instant) (all []address, err error) {
	var present *config
	current, loadErr := d.load(rq, user.DB)
	if loadErr == nil {
		present = current.config // a mass revocation would notice a second decoding
	} else if present, err = engine.LoadOrNil(rq.Storage, configPrefix+user.DB, &config{}); err != nil {
		return nil, err
	}
	creator := strconv.Itoa(user.Generation)
	if present != nil && present.Generation == user.Generation {
		creator = ""
	}
	folder := retiredPrefix + user.DB + "/"
	numbers := rq.Storage.List(folder)
	if present != nil || !slices.Contains(numbers, creator) {
		all = append(all, address{db: current, err: loadErr})
	}
	for _, number := range numbers {
		retired := &retiredConfig{}
		if _, err := rq.Storage.Load(folder+number, retired); err != nil {
			return nil, err
		}
		if retired.Forgotten || (retired.RetiredAt < issued && number != creator) {
			continue
		}
		db, err := d.loadRetired(rq, user.DB, number, retired)
		a := address{db: db, err: err, number: number, until: rq.Calendar.Time(retired.RetiredAt)}
		if number == creator {
			all = slices.Insert(all, 0, a)
		} else {
			all = append(all, a)
		}
	}
	markSuperseded(all)
	return all, nil
}

// markSuperseded leaves out the database of the latest address, so that a lease never ends on the word of replicas
// alone, even if its connection is deleted.
func markSuperseded(all []address) {
	if len(all) < 2 {
		return
	}
	latest := slices.MaxFunc(all, func(a, b address) int { return a.until.Compare(b.until) })
	if i := slices.IndexFunc(all, func(a address) bool { return a.number == "" }); i >= 0 {
		latest = all[i]
	}
	_, latestID := latest.ids()
	for i := range all {
		_, id := all[i].ids()
		all[i].superseded = id != latestID
	}
}

// Addresses implements engine.Movable. It returns the numbers of the connection's present and earlier versions.
func (d *backend) Addresses(rq *engine.Request, l *engine.Lease) string {
	user, present := &dynamicUser{}, &config{}
	if l.Load(user) != nil {
		return ""
	}
	if _, err := rq.Storage.Load(configPrefix+user.DB, present); err != nil {
		return "" // Revoke reports the error
	}
	return fmt.Sprint(present.Generation, rq.Storage.List(retiredPrefix+user.DB+"/"))
}

// ids returns the server and the database of an address. One that cannot be opened stands alone.
func (a address) ids() (server, database string) {
	if a.db == nil {
		return a.number, a.number
	}
	return a.db.serverID(a.db.config), a.db.databaseID(a.db.config)
}

func (a address) do(ctx context.Context, f func(Database) error) error {
	if a.db == nil {
		return a.err
	}
	return a.db.do(ctx, f)
}

// dropFunc drops a user in x, the opened database of an address.
type dropFunc func(at address, x Database) error

// drop calls f as background work. forget is as in dropInEach.
func (a address) drop(ctx context.Context, forget string, f dropFunc) error {
	if a.db != nil {
		a.db.worker = true
	}
	err := a.do(ctx, func(x Database) error { return f(a, x) })
	// The address of a missing home still answers, and the error names that home.
	if err == nil || a.number == "" || errors.Is(err, ErrHomeMissing) {
		return err
	}
	return fmt.Errorf("at the address that the connection had until %s: %w; if that server is gone for good, run %s%s",
		a.until.UTC().Format(time.RFC3339), err, forget, a.number)
}

// dropInEach succeeds if drop does in each database. The servers are called at once, so that one that does not
// answer takes no time from the others. forget is the command of forgetAddress, without the number.
func dropInEach(ctx context.Context, all []address, forget string, drop dropFunc) error {
	if len(all) == 1 {
		return all[0].drop(ctx, forget, drop)
	}
	var servers [][]address
	for _, a := range all {
		server, _ := a.ids()
		i := slices.IndexFunc(servers, func(same []address) bool { id, _ := same[0].ids(); return id == server })
		if i < 0 {
			i, servers = len(servers), append(servers, nil)
		}
		servers[i] = append(servers[i], a)
	}
	failures := make([]error, len(servers))
	var calls sync.WaitGroup
	for i, versions := range servers {
		calls.Go(func() {
			defer func() {
				if p := recover(); p != nil { // the revoker cannot catch it in this goroutine
					failures[i] = fmt.Errorf("the database plugin panicked: %v", p)
				}
			}()
			failures[i] = dropInServer(ctx, versions, forget, drop)
		})
	}
	calls.Wait()
	return errors.Join(failures...)
}

// dropInServer tries the versions of each database until one succeeds: only one may have the valid password.
func dropInServer(ctx context.Context, versions []address, forget string, drop dropFunc) (first error) {
	failures := map[string]error{}
	for _, a := range versions {
		_, id := a.ids()
		earlier, tried := failures[id]
		if tried && earlier == nil {
			continue
		}
		err := a.drop(ctx, forget, drop)
		if failures[id] = err; err != nil {
			failures[id] = cmp.Or(earlier, err)
		}
	}
	for _, a := range versions {
		_, id := a.ids()
		first = cmp.Or(first, failures[id])
	}
	return first
}

// renewInEach succeeds if renew does anywhere, because a server may never have had the user. The present address
// must answer: clients use it, so the user must not expire there.
func renewInEach(ctx context.Context, all []address, renew func(Database) error) error {
	slices.SortStableFunc(all, func(a, b address) int { return strings.Compare(a.number, b.number) }) // present first
	var failure error
	renewed := false
	for _, a := range all {
		err := a.do(ctx, renew)
		if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Unavailable && a.number == "" {
			return err
		}
		renewed, failure = renewed || err == nil, cmp.Or(failure, err)
	}
	if renewed {
		return nil
	}
	return cmp.Or(failure, engine.Invalid("all addresses of the user's connection are forgotten"))
}

// forgetAddress records that an earlier address of a connection is gone for good, in all of its versions.
func (d *backend) forgetAddress(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name := nameOf(rq)
	if len(rq.Text("number")) == HomeIDLength {
		return d.forgetHome(ctx, rq, name, rq.Text("number"))
	}
	folder := retiredPrefix + name + "/"
	versions, databases := map[string]*retiredConfig{}, map[string]string{}
	numbers := rq.Storage.List(folder)
	for _, number := range numbers {
		retired := &retiredConfig{}
		if _, err := rq.Storage.Load(folder+number, retired); err != nil {
			return nil, err
		}
		a, err := retired.account(rq, name)
		if err != nil {
			return nil, err
		}
		versions[number], databases[number] = retired, a.databaseID(&retired.config)
	}
	gone, ok := databases[rq.Text("number")]
	if !ok {
		return nil, engine.Invalid("connection %q has no earlier address with the number %q: "+
			"take the number from the error of a revocation", name, rq.Text("number"))
	}
	for _, number := range numbers {
		if databases[number] == gone {
			versions[number].Forgotten = true
			if err := rq.Storage.Save(folder+number, versions[number]); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}
