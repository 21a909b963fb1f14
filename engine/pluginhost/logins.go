package pluginhost

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// groupSource names the place from which a plugin's groups come; see engine.Login.GroupSource.
const groupSource = "plugin"

// loginDataName is the name under which the renewal data of a mount is encrypted.
const loginDataName = "login"

// Login describes the token for a login that a plugin has accepted. Its groups hold for that token only, because
// nothing tells whether different clients share the alias. A login without an alias gets its display name as one.
func Login(auth *plugin.Login) (l *engine.Login, err error) {
	l = &engine.Login{
		TokenParams: engine.TokenParams{
			Policies: auth.Policies, NoDefault: auth.NoDefaultPolicy, TTL: max(0, auth.TTL), MaxTTL: max(0, auth.MaxTTL),
			ExplicitMax: max(0, auth.ExplicitMaxTTL), Period: max(0, auth.Period), Type: auth.TokenType,
		},
		Alias: cmp.Or(auth.DisplayName, "default"), Groups: groupNames(auth), GroupSource: groupSource, SharedAlias: true,
		DisplayName: auth.DisplayName, Metadata: auth.Metadata, NotRenewable: !auth.Renewable,
	}
	if a := auth.Alias; a != nil {
		l.Alias, l.AliasData, l.AliasMetadata = a.Name, a.Metadata, a.CustomMetadata
	}
	if auth.NumUses < 0 || auth.NumUses > math.MaxInt32 {
		return nil, engine.Invalid("the plugin asks for a token with %d uses", auth.NumUses)
	}
	l.NumUses = uint32(auth.NumUses)
	if l.BoundCIDRs, err = engine.ParseCIDRs(auth.BoundCIDRs); err != nil {
		return nil, engine.Invalid("the plugin binds the token to invalid addresses: %v", err)
	}
	return l, nil
}

func groupNames(auth *plugin.Login) (names []string) {
	for _, g := range auth.GroupAliases {
		if g.Name != "" {
			names = append(names, g.Name)
		}
	}
	return names
}

// maxRenewalData leaves room in a token for the encoding of the data, and for its metadata.
const maxRenewalData = fsm.MaxTokenBytes / 2

// RenewalData returns the engine.Login.Data of a renewable token. It is encrypted, because some plugins keep the
// user's password there. It starts with a space, as the login has no role; see token.Login.Role.
func RenewalData(rq *engine.Request, auth *plugin.Login) (string, error) {
	kept := *auth
	kept.Metadata = nil // the token has it
	return sealRenewalData(rq, &kept)
}

func sealRenewalData(rq *engine.Request, kept *plugin.Login) (string, error) {
	plain, err := json.Marshal(kept)
	if err != nil {
		return "", fmt.Errorf("encoding the data of a login: %w", err)
	} else if len(plain) > maxRenewalData {
		return "", engine.Invalid("the plugin's data for renewals has %d bytes, at most %d are allowed",
			len(plain), maxRenewalData)
	}
	sealed, err := rq.Seal(loginDataName, plain)
	return " " + base64.RawStdEncoding.EncodeToString(sealed), err
}

var errNotRenewable = engine.Invalid("lease is not renewable")

func openRenewalData(rq *engine.Request, data string) (auth *plugin.Login, err error) {
	sealed, err := base64.RawStdEncoding.DecodeString(strings.TrimSpace(data))
	if err != nil || len(sealed) == 0 { // the plugin has issued the token as not renewable, or has not issued it
		return nil, errNotRenewable
	}
	plain, err := rq.Open(loginDataName, sealed)
	if err != nil {
		return nil, err
	}
	return auth, json.Unmarshal(plain, &auth)
}

// Method returns the login method that renews the tokens of all mounts of plugins. It has no paths.
func (h *Host) Method() engine.Method { return method{h} }

type method struct{ host *Host }

func (method) Paths() []engine.Path { return nil }

func (m method) Renew(ctx context.Context, rq *engine.Request, rec *token.Record) (terms engine.RenewalTTLs, _ error) {
	kept, err := openRenewalData(rq, rec.Login.Data)
	if err != nil {
		return terms, err
	} else if !kept.Renewable {
		return terms, errNotRenewable
	}
	sent := describeToken(rq, rec, *kept)
	client := plugin.NewConnection(rq.Client.Address, rq.Client.TLS) // certificate logins renew only for its holder
	rs, err := m.host.callOnce(ctx, rq, plugin.Request{Operation: plugin.Renew, Path: rq.Path, Auth: sent, Connection: client})
	if err != nil {
		return terms, err
	} else if rs == nil || rs.Auth == nil {
		return terms, engine.Invalid("the plugin has not renewed the token")
	}
	now := groupNames(rs.Auth)
	if slices.ContainsFunc(groupNames(kept), func(name string) bool { return !slices.Contains(now, name) }) {
		return terms, engine.Invalid("the user has left a group of this token: log in again")
	}
	terms = engine.RenewalTTLs{
		TTL: max(0, rs.Auth.TTL), MaxTTL: max(0, rs.Auth.MaxTTL), Period: max(0, rs.Auth.Period),
		ExplicitMax: max(0, rs.Auth.ExplicitMaxTTL),
	}
	if keepChanges(kept, sent, rs.Auth) {
		terms.Data, err = sealRenewalData(rq, kept)
	}
	return terms, err
}

// describeToken completes the data of a login with what its token has now.
func describeToken(rq *engine.Request, rec *token.Record, auth plugin.Login) *plugin.Login {
	if auth.Metadata == nil {
		auth.Metadata = rec.Meta
	}
	if auth.Alias != nil {
		auth.Alias = new(*auth.Alias)
		auth.Alias.MountAccessor = rq.Mount.Accessor
	}
	auth.TTL = cmp.Or(rec.LeaseTTL, rec.TTL)
	auth.Increment = rq.Seconds("increment")
	auth.IssueTime = rq.Time(rec.Created)
	auth.Policies = rec.Policies
	auth.DisplayName = rec.DisplayName
	auth.TokenType = "service"
	auth.Accessor = string(rec.Accessor)
	auth.EntityID = rec.Login.Entity
	return &auth
}

// keepChanges copies what the plugin must get back at the next renewal into kept, and reports whether any of it is
// new. The token itself keeps the policies, the metadata, the groups and the limits of its login.
func keepChanges(kept, sent, answer *plugin.Login) (changed bool) {
	sameMetadata := maps.Equal(answer.Metadata, sent.Metadata)
	if !sameMetadata {
		kept.Metadata = map[string]string{} // nil stands for the token's
		maps.Copy(kept.Metadata, answer.Metadata)
	}
	sameTimes := answer.MaxTTL == sent.MaxTTL && answer.Period == sent.Period &&
		answer.ExplicitMaxTTL == sent.ExplicitMaxTTL
	kept.Internal = answer.Internal
	kept.Renewable = answer.Renewable
	kept.MaxTTL, kept.Period, kept.ExplicitMaxTTL = answer.MaxTTL, answer.Period, answer.ExplicitMaxTTL
	return !sameMetadata || !sameTimes || !answer.Renewable || !sameObject(answer.Internal, sent.Internal)
}
