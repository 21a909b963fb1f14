package approle

import (
	"encoding/json"
	"path"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// recordOrigin gives a new secret ID the trail that its logins continue.
func (s *secretEntry) recordOrigin(rq *engine.Request) error {
	if rq.Makers == nil {
		return nil
	}
	makers, err := rq.Makers(token.SecretIDStep)
	if makers != nil {
		s.Origin = makers.Then(s.step(rq.Mount.Path + strings.ToLower(rq.Path))).Pack() // role names ignore case
	}
	return err
}

func (s *secretEntry) step(requestPath string) token.Step {
	return token.NewStep(token.SecretIDStep, token.StepIDOf(s.Accessor), s.Created, requestPath)
}

// origin returns that of a login with the secret ID. The empty entry of a role without secret IDs has none.
func (s *secretEntry) origin() token.Origin {
	if s.Origin != "" || s.Accessor == "" {
		return s.Origin
	}
	return token.UnknownMakers().Then(s.step("")).Pack()
}

// describeSecret implements storage.Object.SecretID.
func describeSecret(name string, entry []byte) storage.SecretID {
	var s secretEntry
	_ = json.Unmarshal(entry, &s) // a malformed entry cannot log in
	r := role{name: path.Dir(name)}
	return storage.SecretID{
		Accessor: s.Accessor, Role: r.name, Expires: s.Deadline, Trail: s.origin().Unpack(),
		IndexKey: r.accessorKey(s.Accessor),
	}
}
