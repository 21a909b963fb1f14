package credential

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// budgetPath needs no policy and costs no unit of a budget.
const budgetPath = "sys/grove/budgets/self"

var errRevoked = errors.New("the certificate is revoked")

// Probe returns a refusal unless the server accepts the client's token, whatever its policies.
func Probe(ctx context.Context, client *api.Client) error {
	_, err := client.Logical().ReadWithContext(ctx, budgetPath)
	return err
}

// Confirm asks the server whether an entry still exists, and ends it otherwise. It sends nothing that
// would spend a use or a budget. An error means that the server has not answered.
func (s *Store) Confirm(ctx context.Context, e *Entry) error {
	if e.ownToken() == "" && e.Secret.LeaseID == "" {
		return s.check(ctx, e)
	}
	switch metered, err := s.isMetered(ctx, e.authority()); {
	case err != nil:
		return s.conclude(e, err)
	case metered:
		return s.conclude(e, s.checkCertificate(ctx, e))
	}
	return s.check(ctx, e)
}

// isMetered asks once for each token, because the answer to a login does not show a budget.
func (s *Store) isMetered(ctx context.Context, token string) (bool, error) {
	s.mu.Lock()
	e := s.byToken[token]
	metered, known := e != nil && e.Metered, e == nil || e.budgetKnown
	s.mu.Unlock()
	if metered || known {
		return metered, nil
	}
	budget, err := s.cfg.Client(token).WithNamespace("").Logical().ReadWithContext(ctx, budgetPath)
	if keepalive.HasEnded(err) || err != nil && !keepalive.IsRefusal(err) {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.Metered, e.budgetKnown = e.Metered || budget != nil && len(budget.Data) > 0, true
	return e.Metered, nil
}

// check is Confirm without regard for the cost.
func (s *Store) check(ctx context.Context, e *Entry) error {
	err := s.checkCertificate(ctx, e)
	if err == nil && (e.ownToken() != "" || e.Secret.LeaseID != "") {
		err = s.lookUp(ctx, e)
	}
	return s.conclude(e, err)
}

// conclude applies the result of a check. A refusal says nothing about the credential.
func (s *Store) conclude(e *Entry, err error) error {
	switch {
	case keepalive.HasEnded(err), errors.Is(err, errRevoked):
		s.endByServer(e, fmt.Errorf("%w: %w", keepalive.ErrEnded, err))
	case err != nil && !keepalive.IsRefusal(err):
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.verified = true
	return nil
}

// endIfRefused ends a restored login that exists, but is bound to another address or certificate.
func (s *Store) endIfRefused(ctx context.Context, e *Entry) error {
	s.mu.Lock()
	suspect := e.Key.Source == Login && e.lookupRefused && e.ended.Err() == nil
	s.mu.Unlock()
	if !suspect {
		return nil
	}
	err := Probe(ctx, s.clientOf(e))
	if keepalive.IsRefusal(err) {
		s.endByServer(e, err)
		return nil
	}
	return err
}

// lookUp reads a token or a lease, and adopts an expiry that another client has changed.
func (s *Store) lookUp(ctx context.Context, e *Entry) error {
	s.mu.Lock()
	before := e.state
	s.mu.Unlock()
	var info *api.Secret
	var err error
	client, sent := s.clientOf(e), time.Now()
	switch {
	case e.ownToken() == "":
		info, err = client.Sys().LookupWithContext(ctx, e.Secret.LeaseID)
	case before.lookupRefused: // the token lacks the policy default
		return Probe(ctx, client)
	default:
		info, err = client.Auth().Token().LookupSelfWithContext(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.lookupRefused = keepalive.IsRefusal(err); err != nil || info == nil {
		return err
	}
	e.Metered = e.Metered || number(info.Data, "num_uses") > 0 || info.Data["budget"] != nil
	end := sent.Add(seconds(info.Data, "ttl"))
	if info.Data["expire_time"] != nil && !before.Life.End.IsZero() && e.Life.End.Equal(before.Life.End) &&
		end.Sub(e.Life.End).Abs() > 2*time.Second+time.Since(sent) {
		e.Life.End = end
		s.markUnsaved(e)
		s.schedule(e)
	}
	return nil
}

var issuingRoute = regexp.MustCompile(`^(.+?)/(?:issuer/[^/]+/)?(?:(?:issue|sign)/[^/]+|sign-verbatim(?:/[^/]+)?)$`)

// IssuingMount returns the mount of a route that issues certificates, or "".
func IssuingMount(path string) string {
	if match := issuingRoute.FindStringSubmatch(path); match != nil {
		return match[1]
	}
	return ""
}

// checkCertificate uses routes that need no token. It passes over all other credentials.
func (s *Store) checkCertificate(ctx context.Context, e *Entry) (err error) {
	mount, revoked := IssuingMount(e.Path), false
	client := s.cfg.Client("").WithNamespace(e.Namespace)
	serial, _ := e.Secret.Data["serial_number"].(string)
	switch ssh := parseSSHCertificate(e.Secret.Data); {
	case mount == "":
	case ssh != nil:
		revoked, err = isInRevocationList(ctx, client, mount, ssh.Serial)
	case serial != "":
		var status CertificateStatus
		status, err = readCertificateStatus(ctx, client, mount, serial)
		revoked = status.Revoked
	}
	if revoked {
		return errRevoked
	}
	return err
}

// CertificateStatus is what a mount tells everyone about an X.509 certificate.
type CertificateStatus struct{ Stored, Revoked, Tied bool }

// CertificateStatus asks a mount about a serial number. A refusal counts as "not stored".
func (s *Store) CertificateStatus(ctx context.Context, mount, serial string) (CertificateStatus, error) {
	return readCertificateStatus(ctx, s.cfg.Client(""), mount, serial)
}

func readCertificateStatus(ctx context.Context, client *api.Client, mount, serial string) (CertificateStatus, error) {
	info, err := client.Logical().ReadWithContext(ctx, mount+"/cert/"+serial)
	if keepalive.IsRefusal(err) {
		return CertificateStatus{}, nil
	}
	if err != nil || info == nil {
		return CertificateStatus{}, err
	}
	return CertificateStatus{
		Stored: info.Data["certificate"] != nil, Revoked: number(info.Data, "revocation_time") > 0,
		Tied: info.Data[tiedField] == true,
	}, nil
}

// isInRevocationList searches the bytes of the list, which has each serial number as 64 random bits.
func isInRevocationList(ctx context.Context, client *api.Client, mount string, serial uint64) (bool, error) {
	if serial <= math.MaxUint32 {
		return false, nil
	}
	response, err := client.Logical().ReadRawWithContext(ctx, mount+"/krl")
	if response != nil {
		defer response.Body.Close()
	}
	if err != nil {
		return false, err
	}
	list, err := io.ReadAll(response.Body)
	return bytes.Contains(list, binary.BigEndian.AppendUint64(nil, serial)), err
}
