package userpass

import (
	"context"

	"golang.org/x/crypto/bcrypt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
)

// adoptField leaves a user without a password, until one is set or adopted.
const adoptField = "adopt_password"

// deletionKey returns the key that keeps the old password from returning with a deleted user.
func deletionKey(name string) string { return "deleted/" + name }

// adoptPassword gives a user without a password that of the login, if the old server accepts it. A
// user with a password never gets here, so the old server cannot undo a change in Grove.
func (m *method) adoptPassword(ctx context.Context, rq *engine.Request, name string, u *user) error {
	password := rq.Text("password")
	if len(password) > maxPassword || rq.Adoption() != engine.Adopting ||
		!engine.AddressAllowed(u.BoundCIDRs, rq.Client.Address) {
		return nil
	}
	if _, deleted := rq.Storage.Find(deletionKey(name)); deleted || rq.OldServer.MountEnded() > u.Readmitted {
		return nil
	}
	accepted, err := rq.OldServer.CheckPassword(ctx, name, password)
	if !accepted {
		return err
	}
	done, err := acquireHashSlot(ctx, rq)
	if err != nil {
		return err
	}
	defer done()
	if u.Hash, err = bcrypt.GenerateFromPassword([]byte(password), m.cost); err != nil {
		return err
	}
	return rq.Storage.Save("user/"+name, u)
}

// UsersWithoutPassword returns the users in the storage of a mount whose password is not adopted yet.
func UsersWithoutPassword(s storage.Store) (names []string) {
	tx := engine.NewTx(s)
	for _, name := range tx.List("user/") {
		if u, _ := engine.LoadOrNil(tx, "user/"+name, new(user)); u != nil && len(u.Hash) == 0 {
			names = append(names, name)
		}
	}
	return names
}
