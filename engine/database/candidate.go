package database

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// candidate is a login that a connection had before or after the state of a restore. Any of them may be current: a
// later one can be the mistake, and another address can be the same server. The database therefore decides.
type candidate struct {
	Username string `json:"username"`
	Password string `json:"password"`
}

// addCandidates collects the logins of a and of c.Later. Those for another user or server come last, so that the
// database sees them only after it has refused the others.
func (a *account) addCandidates(rq *engine.Request, name string, c *config) error {
	if len(c.Later) == 0 {
		return nil
	}
	template, own := a.splitLogins()
	var first, last, all []candidate
	for _, sealed := range c.Later {
		later, err := (&config{Sealed: sealed}).account(rq, name)
		if err != nil {
			return err
		}
		if _, logins := later.splitLogins(); later.Username == a.Username && later.serverID(c) == a.serverID(c) {
			first = append(first, logins...)
		} else {
			last = append(last, logins...)
		}
	}
	for _, login := range slices.Concat(first, own, last) {
		if !slices.Contains(all, login) {
			all = append(all, login)
		}
	}
	if len(all) == 1 {
		return nil
	}
	a.Password, a.Next, a.Candidates = all[0].Password, "", all
	if template == "" {
		return nil
	}
	return putJSON(&a.Values, "connection_url", template)
}

// splitLogins returns the connection_url without a literal password, and the logins that a may have.
func (a *account) splitLogins() (template string, logins []candidate) {
	_ = json.Unmarshal(a.Values["connection_url"], &template) // not every plugin has one
	template, literal := cutPassword(template)
	if literal != "" {
		return template, []candidate{{a.Username, literal}}
	}
	if a.Next != "" {
		logins = append(logins, candidate{a.Username, a.Next})
	}
	return template, append(append(logins, candidate{a.Username, a.Password}), a.Candidates...)
}

// chooseCandidate gives a the first of its candidates that the database accepts. Without any, it does nothing.
func (a *account) chooseCandidate(ctx context.Context, outside *remote.Outside, p Plugin) (err error) {
	for _, login := range a.Candidates {
		trial := *a
		trial.Username, trial.Password = login.Username, login.Password
		if err = trial.verify(ctx, outside, p, true); hasLoggedIn(err) {
			a.Username, a.Password = login.Username, login.Password
			return nil
		} else if !isInvalid(err) {
			return err
		}
	}
	return err
}
