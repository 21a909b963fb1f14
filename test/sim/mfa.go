package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	mfaPeriod      = 20 * time.Second
	mfaMaxAttempts = 2
	// enforcementsChanged is the key in configModel.changed of a write of any enforcement.
	enforcementsChanged = "enforcements"
)

var (
	mfaMethods    = []string{"app", "key"}
	mfaParameters = mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: mfaPeriod, Skew: 1}
)

// mfaModel models multi-factor authentication. It forgets no used passcode and no completed request.
type mfaModel struct {
	methods      map[string]mfa.Method
	enforcements map[string]mfa.Enforcement
	secrets      map[secretOwner]*totpSecret
	completed    []fsm.MFARequest
}

type secretOwner struct {
	method string
	entity *modelEntity
}

type totpSecret struct {
	id          string
	used        map[mfa.Step]bool
	failures    int // since the last accepted passcode
	lockedUntil token.Instant
}

func newMFAModel() mfaModel {
	return mfaModel{
		methods: map[string]mfa.Method{}, enforcements: map[string]mfa.Enforcement{},
		secrets: map[secretOwner]*totpSecret{},
	}
}

// owner has no entity if the ID is that of a merged or deleted one.
func (m *model) owner(method, entity string) secretOwner {
	id, _ := identity.ParseID(entity)
	return secretOwner{method, m.identities.entity(id)}
}

// mfaCommand makes a command of multi-factor authentication. Few entities get most of them, so that
// passcodes repeat and lockouts happen.
func (g *generator) mfaCommand() fsm.Command {
	s, method, entity := &g.m.mfa, oneOf(g, mfaMethods), g.entityID().String()
	for _, id := range slices.SortedFunc(maps.Keys(g.m.identities.entities), identity.ID.Compare) {
		if g.m.identities.entity(id) != nil && g.r.IntN(4) != 0 {
			entity = id.String()
			break
		}
	}
	name := oneOf(g, groupNames)
	switch n := g.r.IntN(40); {
	case n < 2 || s.methods[method].ID == "" && n < 30:
		return &fsm.PutMFAMethod{Caller: g.caller(), Method: mfa.Method{
			ID: method, Issuer: "sim", Parameters: mfaParameters, KeySize: 20, MaxAttempts: mfaMaxAttempts,
			SelfEnrollment: g.r.IntN(2) == 0,
			Version:        s.methods[method].Version + uint64(g.r.IntN(8)/7),
		}}
	case n == 2:
		return &fsm.DeleteMFAMethod{Caller: g.caller(), ID: method}
	case n < 5:
		e := mfa.Enforcement{
			ID: name, Name: name, Methods: []string{method}, MountTypes: []string{"userpass"},
			Version: s.enforcements[name].Version,
		}
		return &fsm.PutMFAEnforcement{Caller: g.caller(), Enforcement: e}
	case n == 5:
		return &fsm.DeleteMFAEnforcement{Caller: g.caller(), Name: name}
	case n == 6:
		return &fsm.DestroyMFASecret{Caller: g.caller(), Method: method, Entity: entity}
	case n == 7:
		return &fsm.UnlockMFASecret{Caller: g.caller(), Method: method, Entity: entity}
	case n < 14:
		return &fsm.AddMFASecret{Caller: g.caller(), Secret: *g.newSecret(method, entity)}
	}
	return g.verifyMFA(entity)
}

func (g *generator) newSecret(method, entity string) *mfa.Secret {
	g.serial++
	return &mfa.Secret{
		Method: method, Entity: entity, ID: fmt.Sprint(g.serial), SealedKey: []byte("key"), Parameters: mfaParameters,
	}
}

// verifyMFA makes the second phase of a login, with right, wrong and used passcodes.
func (g *generator) verifyMFA(entity string) fsm.Command {
	s := &g.m.mfa
	c := &fsm.VerifyMFA{
		Entity: entity, Request: fsm.MFARequest{Nonce: g.newID(), Deadline: g.m.at.Add(g.seconds(0, 30))},
	}
	if len(s.completed) > 0 && g.r.IntN(10) == 0 {
		c.Request = s.completed[len(s.completed)-1]
	}
	c.Constraints = oneOf(g, [][][]string{
		{mfaMethods}, {mfaMethods}, {mfaMethods[:1]}, {mfaMethods[:1], mfaMethods[1:]},
	})
	for _, method := range mfaMethods {
		a := fsm.MFAAttempt{Method: method}
		if g.r.IntN(2) == 0 {
			a.Step = mfa.Step(int64(g.m.at)/int64(mfaPeriod) + int64(g.r.IntN(3)-1))
		}
		switch secret := s.secrets[g.m.owner(method, entity)]; {
		case secret != nil && g.r.IntN(20) != 0:
			a.SecretID = secret.id
		case g.r.IntN(3) == 0:
			a.Enroll = g.newSecret(method, entity)
		default:
			continue
		}
		c.Attempts = append(c.Attempts, a)
	}
	return c
}

// mfaConflicts reports whether the state from which c was built has changed.
func (m *model) mfaConflicts(c fsm.Command) bool {
	s := &m.mfa
	switch c := c.(type) {
	case *fsm.PutMFAMethod:
		return c.Method.Version != s.methods[c.Method.ID].Version
	case *fsm.PutMFAEnforcement:
		return c.Enforcement.Version != s.enforcements[c.Enforcement.Name].Version
	case *fsm.AddMFASecret:
		o := m.owner(c.Secret.Method, c.Secret.Entity)
		return o.entity == nil || s.methods[o.method].ID == "" || s.secrets[o] != nil
	case *fsm.VerifyMFA:
		hasSecret := func(method string) bool { return s.secrets[m.owner(method, c.Entity)] != nil }
		return m.owner("", c.Entity).entity == nil || slices.ContainsFunc(c.Attempts, func(a fsm.MFAAttempt) bool {
			if a.Enroll != nil {
				return !s.methods[a.Method].SelfEnrollment || slices.ContainsFunc(mfaMethods, hasSecret)
			}
			return !hasSecret(a.Method) || s.secrets[m.owner(a.Method, c.Entity)].id != a.SecretID
		})
	}
	return false
}

func (m *model) applyMFA(c fsm.Command) fsm.Code {
	s := &m.mfa
	switch c := c.(type) {
	case *fsm.PutMFAMethod:
		if m.stage != raised {
			return fsm.Invalid
		}
		method := c.Method
		method.Version++
		s.methods[method.ID] = method
	case *fsm.DeleteMFAMethod:
		if slices.ContainsFunc(slices.Collect(maps.Values(s.enforcements)),
			func(e mfa.Enforcement) bool { return e.Methods[0] == c.ID }) {
			return fsm.Invalid
		}
		delete(s.methods, c.ID)
		maps.DeleteFunc(s.secrets, func(o secretOwner, _ *totpSecret) bool { return o.method == c.ID })
	case *fsm.PutMFAEnforcement:
		e := c.Enforcement
		if s.methods[e.Methods[0]].ID == "" {
			return fsm.Invalid
		}
		e.Version++
		s.enforcements[e.Name] = e
		m.config.markChanged(enforcementsChanged)
	case *fsm.DeleteMFAEnforcement:
		delete(s.enforcements, c.Name)
	case *fsm.AddMFASecret:
		s.secrets[m.owner(c.Secret.Method, c.Secret.Entity)] = &totpSecret{id: c.Secret.ID, used: map[mfa.Step]bool{}}
	case *fsm.DestroyMFASecret:
		delete(s.secrets, m.owner(c.Method, c.Entity))
	case *fsm.UnlockMFASecret:
		if secret := s.secrets[m.owner(c.Method, c.Entity)]; secret != nil {
			secret.failures, secret.lockedUntil = 0, 0
		}
	case *fsm.VerifyMFA:
		return m.verifyMFA(c)
	}
	return 0
}

func (m *model) verifyMFA(c *fsm.VerifyMFA) fsm.Code {
	s := &m.mfa
	if m.at >= c.Request.Deadline || slices.Contains(s.completed, c.Request) {
		return fsm.Invalid
	}
	right := map[string]*totpSecret{}
	for _, a := range c.Attempts {
		secret := s.secrets[m.owner(a.Method, c.Entity)]
		if a.Enroll != nil {
			secret = &totpSecret{id: a.Enroll.ID, used: map[mfa.Step]bool{}}
		}
		switch {
		case m.at < secret.lockedUntil:
		case a.Step == 0:
			secret.fail(m.at)
		case !secret.used[a.Step]:
			right[a.Method] = secret
		}
	}
	for _, methods := range c.Constraints {
		if !slices.ContainsFunc(methods, func(method string) bool { return right[method] != nil }) {
			return fsm.Forbidden
		}
	}
	for _, a := range c.Attempts {
		if secret := right[a.Method]; secret != nil {
			secret.used[a.Step], secret.failures, secret.lockedUntil = true, 0, 0
			s.secrets[m.owner(a.Method, c.Entity)] = secret
		}
	}
	s.completed = append(s.completed, c.Request)
	return 0
}

func (s *totpSecret) fail(now token.Instant) {
	if s.failures++; s.failures%mfaMaxAttempts != 0 {
		return
	}
	lockout := mfaPeriod
	for range s.failures/mfaMaxAttempts - 1 {
		lockout = min(2*lockout, mfa.MaxLockout)
	}
	s.lockedUntil = now.Add(lockout)
}

// mergeWithSecrets merges one entity into another, which gets the secrets that it lacks.
func (m *model) mergeWithSecrets(c *fsm.MergeEntities) fsm.Code {
	secrets, to, from := m.mfa.secrets, m.identities.entity(c.Merge.To), m.identities.entity(c.Merge.From[0])
	bothHave := func(method string) bool {
		return secrets[secretOwner{method, to}] != nil && secrets[secretOwner{method, from}] != nil
	}
	if !c.Force && slices.ContainsFunc(mfaMethods, bothHave) {
		return fsm.Invalid
	}
	if code := m.applyIdentity(c); code != 0 {
		return code
	}
	for _, method := range mfaMethods {
		if moved := secrets[secretOwner{method, from}]; moved != nil && !bothHave(method) {
			secrets[secretOwner{method, to}] = moved
		}
		delete(secrets, secretOwner{method, from})
	}
	return 0
}

// compareMFA checks the secrets and their lockouts.
func (m *model) compareMFA(state fsm.MFA) error {
	want := 0
	for o, secret := range m.mfa.secrets {
		if o.entity.deleted {
			continue
		}
		want++
		got, _ := state.Secret(o.method, o.entity.id.String())
		if got.ID != secret.id || got.Lockout.Until != secret.lockedUntil {
			return fmt.Errorf("MFA secret of %s for %s: got %+v, want %+v", o.entity.id, o.method, got, *secret)
		}
	}
	if got, _ := state.CountSecrets(m.at); got != want {
		return fmt.Errorf("got %d MFA secrets, want %d", got, want)
	}
	return nil
}
