package sshca

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"uuid"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// otp is a one-time password that is neither used nor revoked. The data of its lease is its storage key.
type otp struct {
	Username string        `json:"username"`
	IP       string        `json:"ip"`
	Role     string        `json:"role"`
	Lease    string        `json:"lease"` // ID
	Issued   token.Instant `json:"issued"`
	Expires  token.Instant `json:"expires"`
}

// otpKey needs no salt, because a password has 128 random bits.
func otpKey(password string) string {
	sum := sha256.Sum256([]byte(password))
	return "otp/" + hex.EncodeToString(sum[:])
}

func (r *role) checkOTPSettings() error {
	switch {
	case r.DefaultUser == "":
		return engine.Invalid("missing default user: a role with the key_type otp needs default_user")
	case r.Port < 1 || r.Port > 65535:
		return engine.Invalid("port must be from 1 to 65535, got %d", r.Port)
	}
	if _, err := engine.ParseCIDRs(splitList(r.CIDRList)); err != nil {
		return engine.Invalid("cidr_list: %v", err)
	}
	if _, err := engine.ParseCIDRs(splitList(r.ExcludeCIDRList)); err != nil {
		return engine.Invalid("exclude_cidr_list: %v", err)
	}
	return nil
}

// coversHost reports whether a role issues passwords for an address. anywhere replaces its cidr_list,
// but not its exceptions.
func (r *role) coversHost(ip netip.Addr, anywhere bool) bool {
	contains := func(list string) bool {
		blocks := splitList(list)
		return len(blocks) > 0 && engine.AddressAllowed(blocks, netip.AddrPortFrom(ip, 0).String())
	}
	return r.KeyType == otpRole && (anywhere || contains(r.CIDRList)) && !contains(r.ExcludeCIDRList)
}

func (r *role) allowsOTPUser(name string) bool {
	return name == r.DefaultUser || slices.Contains(splitList(r.AllowedUsers), name) ||
		r.AllowedUsers == "*" && len(name) <= maxPrincipal && !hasControl(name) && name == strings.TrimSpace(name)
}

func parseHostAddress(text string) (netip.Addr, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" {
		return ip, engine.Invalid("ip must be the IPv4 or IPv6 address of the host, got %.64q", text)
	}
	return ip.Unmap(), nil
}

func issueOTP(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	name := rq.Text("role")
	r, err := requireRole(rq, name, otpRole)
	if err != nil {
		return nil, err
	}
	ip, err := parseHostAddress(rq.Text("ip"))
	if err != nil {
		return nil, err
	}
	anywhere, err := loadZeroAddress(rq)
	user := cmp.Or(rq.Text("username"), r.DefaultUser)
	switch {
	case err != nil:
		return nil, err
	case !r.allowsOTPUser(user):
		return nil, engine.Invalid("username %.128q is neither default_user nor in allowed_users of the role", user)
	case !r.coversHost(ip, slices.Contains(anywhere, name)):
		return nil, engine.Invalid("ip %s does not belong to the role: see its cidr_list and exclude_cidr_list", ip)
	}
	var random [32]byte
	if _, err := io.ReadFull(rq.Rand, random[:]); err != nil {
		return nil, fmt.Errorf("generating a one-time password: %w", err)
	}
	password, leaseName := uuid.UUID(random[:16]).String(), hex.EncodeToString(random[16:])
	leaseID := rq.Mount.Path + rq.Path + "/" + leaseName
	ttl := min(cmp.Or(r.TTL, rq.Mount.DefaultTTL), cmp.Or(r.MaxTTL, rq.Mount.MaxTTL), rq.Mount.MaxTTL)
	return &engine.Response{
		Data:   map[string]any{"key_type": otpRole, "key": password, "username": user, "ip": ip.String(), "port": r.Port},
		Secret: &engine.Secret{Name: leaseName, TTL: ttl, NotRenewable: true, Internal: otpKey(password)},
	}, rq.Storage.Save(otpKey(password), otp{user, ip.String(), name, leaseID, rq.Now, rq.Now.Add(ttl)})
}

var errNoOTP error = engine.Invalid("OTP not found")

// verifyOTP uses up a password. Of concurrent requests, only one commits the deletion.
func verifyOTP(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if rq.Text("otp") == "verify-echo-request" { // the self-test of vault-ssh-helper
		return &engine.Response{Data: map[string]any{"message": "verify-echo-response"}}, nil
	}
	key := otpKey(rq.Text("otp"))
	o, err := engine.LoadOrNil(rq.Storage, key, &otp{})
	if err != nil {
		return nil, err
	}
	// A restore brings back the passwords that were used after its backup.
	if o == nil || o.Expires <= rq.Now || o.Issued < rq.Mount.Restored.At {
		return nil, errNoOTP
	}
	if err := rq.CheckDeadline(o.Issued, o.Expires); err != nil {
		return nil, err
	}
	// Revoke deletes a password only some time after the end of its lease.
	if alive, err := rq.LeaseAlive(o.Lease); err != nil || !alive {
		return nil, cmp.Or(err, errNoOTP)
	}
	rq.Storage.Delete(key)
	return &engine.Response{Data: map[string]any{"username": o.Username, "ip": o.IP, "role_name": o.Role}}, nil
}

// Revoke implements engine.LeaseEngine: it deletes a one-time password.
func (*Engine) Revoke(_ context.Context, rq *engine.Request, l *engine.Lease) error {
	var key string
	if err := l.Load(&key); err != nil {
		return err
	}
	if _, unused := rq.Storage.Peek(key); unused {
		rq.Storage.Delete(key)
	}
	return nil
}

// Renew implements engine.LeaseEngine.
func (*Engine) Renew(context.Context, *engine.Request, *engine.Lease) (*engine.Renewal, error) {
	return nil, engine.Invalid("a one-time password cannot be renewed")
}

func lookUpRoles(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	ip, err := parseHostAddress(rq.Text("ip"))
	if err != nil {
		return nil, err
	}
	anywhere, err := loadZeroAddress(rq)
	if err != nil {
		return nil, err
	}
	names, err := findRoles(rq, func(name string, r *role) bool {
		return r.coversHost(ip, slices.Contains(anywhere, name))
	})
	return &engine.Response{Data: map[string]any{"roles": engine.OrEmpty(names)}}, err
}
