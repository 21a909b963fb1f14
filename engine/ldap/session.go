package ldap

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine/remote"
)

// session is a connection to a server during one login.
type session struct {
	*directory
	server *server
	ctx    context.Context // its deadline bounds each operation
	conn   *ldap.Conn
	raw    *limitedConn
	// deadline is that of the latest operation.
	deadline time.Time
}

const (
	maxPage = math.MaxInt32 // as in RFC 2696
	// maxRejectDelay limits how long the rejection of a password is delayed.
	maxRejectDelay = time.Second
)

var derefModes = map[string]int{
	"never": ldap.NeverDerefAliases, "finding": ldap.DerefFindingBaseObj,
	"searching": ldap.DerefInSearching, "always": ldap.DerefAlways,
}

// serverResultCodes lists the result codes that indicate a server problem instead of wrong
// credentials. The value is true if another server may succeed.
var serverResultCodes = map[uint16]bool{
	ldap.LDAPResultOperationsError: false, ldap.LDAPResultProtocolError: false,
	ldap.LDAPResultStrongAuthRequired: false, ldap.LDAPResultConfidentialityRequired: false,
	ldap.LDAPResultAdminLimitExceeded: true, ldap.LDAPResultTimeLimitExceeded: true, ldap.LDAPResultBusy: true,
	ldap.LDAPResultUnavailable: true, ldap.LDAPResultOther: true,
}

// classifyError converts an error of go-ldap to a *serverError or a *remote.CallError.
func (s *session) classifyError(err error) error {
	var ldapErr *ldap.Error
	switch {
	case s.raw.left.Load() <= 0:
		return &serverError{fmt.Sprintf("answers with more than %d bytes", maxResponseSize), false}
	case s.raw.misshapen.Load():
		return &serverError{fmt.Sprintf("sends a message that is not LDAP, or more than %d elements", maxElements), false}
	case errors.As(err, &ldapErr) && ldapErr.ResultCode < ldap.ErrorNetwork:
		return &serverError{
			fmt.Sprintf("refuses: %s", ldap.LDAPResultCodeMap[ldapErr.ResultCode]),
			serverResultCodes[ldapErr.ResultCode],
		}
	case s.ctx.Err() != nil || hasPassed(s.deadline):
		return remote.Failure(serverName, context.DeadlineExceeded)
	}
	return &remote.CallError{Name: serverName, Reason: "closed the connection, or is not an LDAP server", Asked: true}
}

// next returns the connection for one operation, which may take request_timeout.
func (s *session) next() *ldap.Conn {
	ctx, cancel := remote.Configured(s.Server.RequestTimeout).Start(s.ctx)
	defer cancel()
	s.deadline = deadlineOf(ctx)
	_ = s.raw.SetDeadline(s.deadline) // the operation reports a closed connection
	return s.conn
}

// greet is the last step of connecting. It binds as the search account. Without one, the first operation may be the
// user's bind, which can be slow and must not be repeated. So if another server is left, greet reads the root entry.
func (s *session) greet(hasNext bool) error {
	if s.hasAccount() || !hasNext {
		return s.bindAccount()
	}
	_, err := s.next().Search(&ldap.SearchRequest{Filter: "(objectClass=*)", Attributes: []string{"1.1"}})
	if refusal, ok := errors.AsType[*ldap.Error](err); err == nil || (ok && refusal.ResultCode < ldap.ErrorNetwork) {
		return nil
	}
	return s.classifyError(err)
}

// bind reports whether the directory accepts a name and password.
func (s *session) bind(name, password string) (bool, error) {
	err := s.next().Bind(name, password)
	if err == nil {
		return true, nil
	}
	f := s.classifyError(err)
	if ldapErr, ok := errors.AsType[*ldap.Error](err); ok && ldapErr.ResultCode < ldap.ErrorNetwork {
		if _, server := serverResultCodes[ldapErr.ResultCode]; !server {
			return false, nil
		}
	}
	return false, f
}

// bindUser binds with a user's password. A rejection takes at least as long as the last successful
// bind. Directories run their slow password hash only for existing users, so a fast rejection would
// reveal that a user is unknown.
func (s *session) bindUser(name, password string) (bool, error) {
	start := time.Now()
	ok, err := s.bind(name, password)
	took := time.Since(start)
	if ok {
		s.server.bindDuration.Store(int64(min(took, maxRejectDelay)))
	}
	if !ok && err == nil {
		select {
		case <-time.After(time.Duration(s.server.bindDuration.Load()) - took):
		case <-s.ctx.Done():
		}
	}
	return ok, err
}

// bindAccount binds as the search account. Without such an account, the session keeps its identity.
func (s *session) bindAccount() error {
	if !s.hasAccount() {
		return nil
	}
	start := time.Now()
	ok, err := s.bind(s.Users.BindDN, s.bindPass)
	switch {
	case ok: // an initial estimate until a user logs in
		s.server.bindDuration.CompareAndSwap(0, int64(min(time.Since(start), maxRejectDelay)))
	case err == nil:
		err = &serverError{"rejects binddn and bindpass of the configuration", false}
	}
	return err
}

// search returns the matching entries below base. If limit is positive and more entries match, it
// returns none.
func (s *session) search(base, filter, attr string, limit int) ([]*ldap.Entry, error) {
	if err := s.raw.memory.Grow(filterMemory(filter)); err != nil {
		return nil, s.classifyError(err)
	}
	if _, err := ldap.CompileFilter(filter); err != nil {
		return nil, fmt.Errorf("parsing a stored filter: %w", err)
	}
	rq := &ldap.SearchRequest{
		BaseDN: base, Scope: ldap.ScopeWholeSubtree, DerefAliases: derefModes[s.Server.Aliases], SizeLimit: limit,
		Filter: filter, Attributes: []string{attr},
	}
	if page := s.Groups.PageSize; page > 0 && limit == 0 {
		return s.searchPages(rq, uint32(page))
	}
	found, err := s.next().Search(rq)
	switch { // referrals are not followed
	case err == nil:
		return found.Entries, nil
	case limit > 0 && ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded):
		return nil, nil // a truncated result could look unique
	}
	return nil, s.classifyError(err)
}

// searchPages replaces SearchWithPaging, so that each page gets its own timeout.
func (s *session) searchPages(rq *ldap.SearchRequest, size uint32) (entries []*ldap.Entry, err error) {
	paging := ldap.NewControlPaging(size)
	rq.Controls = []ldap.Control{paging}
	for {
		found, err := s.next().Search(rq)
		if err != nil {
			return nil, s.classifyError(err)
		}
		entries = append(entries, found.Entries...)
		next, _ := ldap.FindControl(found.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
		if next == nil || len(next.Cookie) == 0 {
			return entries, nil
		}
		paging.SetCookie(next.Cookie)
	}
}

// readDN returns the directory's own spelling of a DN. It returns "" after any failure, because a user
// may log in without the right to read their entry.
func (s *session) readDN(dn string) string {
	found, err := s.next().Search(&ldap.SearchRequest{
		BaseDN: dn, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"1.1"},
	})
	if err != nil || len(found.Entries) != 1 {
		return ""
	}
	return found.Entries[0].DN
}

// searchUnique returns the user entry that matches filter, or nil unless exactly one matches.
func (s *session) searchUnique(filter string) (*ldap.Entry, error) {
	all, err := s.search(s.Users.Base, filter, s.Users.Attr, 1)
	if err != nil || len(all) != 1 || all[0].DN == "" {
		return nil, err
	}
	return all[0], nil
}
