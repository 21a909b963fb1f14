package exposure

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// LoginClient counts the logins of one entity at one path and from one address.
type LoginClient struct {
	Path     string `json:"path"`
	EntityID string `json:"entity_id"`
	Address  string `json:"address"`
	Logins   int    `json:"logins"`
	auditlog.Period
}

// login is a request that has received a token from a login method.
type login struct {
	*exchange
	issued audit.Auth // empty if the response was wrapped
	path   string     // which differs from that of the request after MFA
	// traced reports that Grove knows who has obtained the secret ID or the certificate.
	traced bool
}

func mayBeLogin(_, path []byte) bool {
	return string(path) == "sys/mfa/validate" || bytes.HasPrefix(path, []byte("auth/")) &&
		(bytes.Contains(path, []byte("/login")) || bytes.Contains(path, []byte("/oidc/")))
}

// loginOf returns nil if the request has received no token, or one that descends from the source.
func loginOf(x *exchange, source *token.Source) *login {
	l := &login{exchange: x, path: x.Namespace.Path + x.Path}
	if x.response.Auth != nil {
		l.issued = *x.response.Auth
	}
	switch {
	case !x.succeeded(), l.issued.ClientToken == "" && (x.response.WrapInfo == nil || !x.writes()):
		return nil
	case l.issued.ClientToken != x.entry.Auth.ClientToken: // the origin is that of a token in the request
		return l
	case source.Covers(x.entry.Auth.Origin):
		return nil
	}
	for _, line := range x.entry.Auth.Origin {
		if n := len(line); n > 0 && line[n-1].Kind == token.LoginStep {
			l.path, l.traced = x.Namespace.Path+namespace.NameOf(line[n-1].Path), n > 1 && line[n-2].Kind != token.UnknownStep
		}
	}
	return l
}

// findLogins returns the sorted ways with their logins.
func (all waysBackIn) findLogins(ctx context.Context, files *auditlog.Files, source *token.Source) ([]*WayBackIn, error) {
	ways := slices.AppendSeq([]*WayBackIn{}, maps.Values(all))
	if len(ways) == 0 {
		return ways, nil
	}
	slices.SortFunc(ways, func(a, b *WayBackIn) int { return strings.Compare(a.Path, b.Path) })
	counted := map[[2]string]bool{} // by the way and the request
	_, err := files.Scan(ctx, auditlog.Visitor{Wants: mayBeLogin, Record: func(r *auditlog.Record) error {
		if !r.IsResponse() || !mayBeLogin(r.Operation, r.Path) {
			return nil
		}
		x, err := decodeExchange(r.Text)
		if err != nil {
			return err
		}
		l := loginOf(x, source)
		for _, w := range ways {
			if key := [2]string{w.Path, x.ID}; l != nil && w.precedes(l) && w.mayAllow(l) && !counted[key] {
				counted[key] = true
				w.addLogin(l)
			}
		}
		return nil
	}})
	return ways, err
}

// precedes lets the log decide about requests of about the same time, because the clocks of nodes differ.
func (w *WayBackIn) precedes(l *login) bool {
	if i := l.outcome.Index; i != 0 && w.index != 0 && i != w.index && l.time.Sub(w.Since).Abs() < maxDelay {
		return w.index < i
	}
	return !l.time.Before(w.Since)
}

// nameKeys lists the metadata in which the login methods name a user or a role.
var nameKeys = []string{"username", "role", "role_name", "cert_name"}

func (w *WayBackIn) mayAllow(l *login) bool {
	metadata := l.issued.Metadata
	switch {
	case w.Kind == JWT:
		return l.text("jwt") != "" && (w.jwts[l.text("jwt")] || w.jwts[""])
	case w.Kind == Certificate:
		return (l.Type == "cert" || metadata["cert_name"] != "") && !l.traced
	case !strings.HasPrefix(l.path, w.mount), w.Kind == RoleID && l.traced:
		return false
	}
	return w.Kind == LoginMethod || l.issued.ClientToken == "" ||
		slices.ContainsFunc(nameKeys, func(key string) bool { return strings.EqualFold(metadata[key], w.name) })
}

// addLogin keeps the clients that sort first, so that the order of the files does not matter.
func (w *WayBackIn) addLogin(l *login) {
	c := &LoginClient{Path: l.path, EntityID: l.issued.EntityID, Address: l.RemoteAddress}
	i, found := slices.BinarySearchFunc(w.Clients, c, func(a, b *LoginClient) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.EntityID, b.EntityID), cmp.Compare(a.Address, b.Address))
	})
	if !found {
		w.Clients = slices.Insert(w.Clients, i, c)
	}
	w.Logins++
	w.Clients[i].Logins++
	w.Clients[i].Include(l.time)
	w.Clients = w.Clients[:min(len(w.Clients), maxCallers)]
}
