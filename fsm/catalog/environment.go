package catalog

import (
	"fmt"
	"strings"
)

// Sealer encrypts a value with the data key of the cluster.
type Sealer interface {
	Seal(plain, context []byte) ([]byte, error)
}

// Opener decrypts the result of a Sealer.
type Opener interface {
	Open(sealed, context []byte) ([]byte, error)
}

// envSeparator joins the variables. No operating system allows it in one.
const envSeparator = "\x00"

// envContext keeps an environment from being opened as that of another registration.
func (r Ref) envContext() []byte { return []byte("plugin environment\x00" + r.key()) }

// SetEnv encrypts variables of the form KEY=value, which often hold credentials. p.Ref must be final.
func (p *Plugin) SetEnv(s Sealer, env []string) (err error) {
	if p.SealedEnv = nil; len(env) > 0 {
		p.SealedEnv, err = s.Seal([]byte(strings.Join(env, envSeparator)), p.envContext())
	}
	return err
}

// Env decrypts the variables of SetEnv.
func (p *Plugin) Env(o Opener) ([]string, error) {
	if len(p.SealedEnv) == 0 {
		return nil, nil
	}
	plain, err := o.Open(p.SealedEnv, p.envContext())
	if err != nil {
		return nil, fmt.Errorf("decrypting the environment of the %s: %w", p.Ref, err)
	}
	return strings.Split(string(plain), envSeparator), nil
}
