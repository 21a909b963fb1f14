package approle

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// barKey returns the key that keeps a secret ID of the old server from being adopted, or from being
// adopted again. name is its HMAC or its accessor.
func (r *role) barKey(name string) string { return "barred/" + r.name + "/" + name }

// destructionKey returns the key of a bar that every restore keeps.
func (r *role) destructionKey(name string) string { return "destroyed/" + r.name + "/" + name }

// barHMACKey returns the key that stores the HMAC key of a role with bars beyond its end. A new role of the
// same name takes it over, so that the bars still match.
func (r *role) barHMACKey() string { return "barred_key/" + r.name }

// deletionKey returns the key that stores when a role of this name was last deleted during a migration.
func (r *role) deletionKey() string { return "deleted/" + r.name }

// revokedWithRole reports whether the old server made a secret ID before its role or its login method
// was deleted in Grove.
func (r *role) revokedWithRole(rq *engine.Request, terms *engine.SecretID) (bool, error) {
	var deleted token.Instant
	_, err := engine.LoadOrNil(rq.Storage, r.deletionKey(), &deleted)
	deleted = max(deleted, rq.OldServer.MountEnded())
	return deleted != 0 && !terms.Created.Add(-terms.Lead).After(rq.Time(deleted)), err
}

func (r *role) bar(rq *engine.Request, name string) { rq.Storage.Put(r.barKey(name), []byte{1}) }

// barForGood is bar for a destroyed secret ID. A restore keeps it, and drops the bars of an adoption.
func (r *role) barForGood(rq *engine.Request, name string) {
	if rq.Adoption() != engine.NeverAdopted {
		r.bar(rq, name)
		rq.Storage.Put(r.barHMACKey(), r.Key) // the restore may remove the role
		rq.Storage.Put(r.destructionKey(name), []byte{1})
	}
}

func (r *role) bars(tx *engine.Tx, name string) bool {
	_, barred := tx.Find(r.barKey(name))
	_, destroyed := tx.Find(r.destructionKey(name))
	return barred || destroyed
}

// adoptSecret stores the secret ID of a login with its terms at the old server, if the role lacks
// it. The login must then pass admitSecret.
func (r *role) adoptSecret(ctx context.Context, rq *engine.Request, roleID string) (adopted bool, err error) {
	text := strings.TrimSpace(rq.Text("secret_id"))
	if rq.Adoption() != engine.Adopting || text == "" || r == dummyRole {
		return false, nil
	}
	sum := r.hashSecret(text)
	if _, stored := rq.Storage.Find(r.secretKey(sum)); stored || r.bars(rq.Storage, sum) {
		return false, nil
	}
	terms, err := rq.OldServer.LookupSecretID(ctx, r.name, roleID, text)
	if errors.Is(err, engine.ErrNotAsked) {
		return false, r.refusalOrError(err)
	}
	if terms == nil || r.bars(rq.Storage, terms.Accessor) {
		return false, err
	}
	if revoked, err := r.revokedWithRole(rq, terms); revoked || err != nil {
		return false, err
	}
	if _, taken := rq.Storage.Find(r.accessorKey(terms.Accessor)); taken {
		return false, nil
	}
	r.bar(rq, terms.Accessor)
	r.bar(rq, sum)
	rq.Storage.Put(r.accessorKey(terms.Accessor), []byte(sum))
	return true, rq.Storage.Save(r.secretKey(sum), adoptedEntry(rq.Calendar, terms, rq.Now))
}

// admitSecret refuses the first login with a secret ID if the old server would refuse it.
func (r *role) admitSecret(ctx context.Context, rq *engine.Request, s *secretEntry) error {
	if admitted, err := rq.OldServer.AdmitSecretID(ctx, r.oldLogin(rq), s.Uses > 0); !admitted {
		return r.refusalOrError(err)
	}
	return nil
}

func (r *role) oldLogin(rq *engine.Request) engine.AppRoleLogin {
	return engine.AppRoleLogin{Role: r.name, RoleID: r.ID, SecretID: strings.TrimSpace(rq.Text("secret_id"))}
}

// refusalOrError ends a login that the old server has not admitted. err is nil if it has refused.
func (r *role) refusalOrError(err error) error {
	if err != nil && !errors.Is(err, engine.ErrNotAsked) {
		return err
	}
	return &engine.Denied{Alias: strings.TrimSpace(r.ID), Text: invalidCredentials, Uncounted: true}
}

func adoptedEntry(calendar token.Calendar, terms *engine.SecretID, now token.Instant) *secretEntry {
	s := &secretEntry{
		Accessor: terms.Accessor, Uses: terms.Uses, Unmoved: terms.Uses,
		TTL: time.Duration(terms.TTLSeconds) * time.Second, Created: now, Updated: now,
		Metadata: terms.Metadata, CIDRs: terms.CIDRs, TokenCIDRs: terms.TokenCIDRs,
	}
	if terms.Created.Unix() > 0 && terms.Created.Before(calendar.Time(now)) {
		s.Created = calendar.Instant(terms.Created)
	}
	if !terms.Expires.IsZero() {
		s.Deadline = now.Add(min(max(terms.Expires.Sub(calendar.Time(now)), 0), fsm.MaxLife))
	}
	return s
}

// RolesWithSecretIDs returns the roles in the storage of a mount whose logins need a secret ID.
func RolesWithSecretIDs(s storage.Store) (names []string) {
	tx := engine.NewTx(s)
	for _, name := range tx.List("role/") {
		if r, _ := loadRole(tx, name); r != nil && !r.NoSecretID {
			names = append(names, name)
		}
	}
	return names
}

// KnowsAccessor reports whether a secret ID of the old server was adopted with all its uses, or destroyed
// in Grove.
func KnowsAccessor(s storage.Store, roleName, accessor string) bool {
	r, tx := &role{name: roleName}, engine.NewTx(s)
	var entry secretEntry
	if sum, stored := tx.Find(r.accessorKey(accessor)); stored {
		if _, err := tx.Load(r.secretKey(string(sum)), &entry); err != nil {
			return false
		}
	}
	return entry.Unmoved == 0 && r.bars(tx, accessor)
}
