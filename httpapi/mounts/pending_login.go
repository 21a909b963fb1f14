package mounts

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

const (
	// pendingLoginTTL is the time that a user has to enter passcodes.
	pendingLoginTTL = 5 * time.Minute
	// maxRequestID leaves room for passcodes in the body of a request without a token.
	maxRequestID = 512 << 10
)

// pendingLogin is a login whose credentials were accepted, and which waits for passcodes. It is not
// stored: its mfa_request_id is the encrypted pendingLogin. So any node can complete it, and any
// number of them occupies no memory.
type pendingLogin struct {
	Request fsm.MFARequest
	Resumed token.Instant `json:",omitempty"` // see request.Clock.NoteDeadline
	Seed    []byte        // see passcode.Challenge
	Entity  string
	Login   engine.Login
	Path    string // of the login request

	// The other fields describe the state on which the login rests.
	MountPath, MountUUID string
	Epoch, StoreEpoch    uint64
	Reads                []fsm.Read    `json:",omitempty"`
	Listed               []fsm.Listing `json:",omitempty"`
	// Updated lists the entries that the login itself has changed, such as a secret ID with limited
	// uses. Other logins change them too, so they must merely exist.
	Updated []string `json:",omitempty"`
}

var (
	errInvalidRequestID = apierror.BadRequest(
		"invalid request ID: the login has expired or was completed already; log in again")
	errLoginChanged = passcode.Denied(
		"the user, its entity, the role or the login method has changed since the login began: log in again")
)

// newPendingLogin describes the login that the engine of the request has accepted.
func newPendingLogin(rq *request.Context, l *engine.Login, entity string) (*pendingLogin, error) {
	s := rq.Mount
	p := &pendingLogin{
		Request: fsm.MFARequest{Deadline: rq.State.Now.Add(pendingLoginTTL)}, Seed: make([]byte, 32),
		Entity: entity, Login: *l,
		Path: rq.Path, MountPath: s.Entry.Path, MountUUID: s.Entry.UUID, Epoch: s.Epoch,
	}
	rq.Scope().View(func(v fsm.ScopeView) { p.StoreEpoch = v.StateVersion().Restores })
	p.Resumed = rq.Clock().NoteDeadline(p.Request.Deadline)
	p.rememberReads(enginecall.Transaction(rq))
	random := tokencrypto.Random{Source: rq.Node.Rand}
	random.Fill(p.Request.Nonce[:])
	random.Fill(p.Seed)
	return p, random.Err
}

// rememberReads keeps those reads of a transaction that its own writes do not outdate.
func (p *pendingLogin) rememberReads(t *fsm.Transact) {
	for _, r := range t.Reads {
		var last *fsm.Write
		for i, w := range t.Writes {
			if w.Key == r.Key || w.Kind == fsm.WriteDeletePrefix && strings.HasPrefix(r.Key, w.Key) {
				last = &t.Writes[i]
			}
		}
		switch {
		case last == nil:
			p.Reads = append(p.Reads, r)
		case last.Kind == fsm.WritePut && r.Version != 0:
			p.Updated = append(p.Updated, r.Key)
		}
	}
	for _, l := range t.Listed {
		if !slices.ContainsFunc(t.Writes, func(w fsm.Write) bool { return strings.HasPrefix(w.Key, l.Prefix) }) {
			p.Listed = append(p.Listed, l)
		}
	}
}

// resume points the request to the mount of the login, and repeats the engine's reads in a new
// transaction. So Apply also notices a change that comes after this check.
func (p *pendingLogin) resume(rq *request.Context) error {
	s, same := &request.Mount{}, false
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		mounts := v.MountTable()
		same = mounts.SameMount(p.MountPath, p.MountUUID, p.Epoch) &&
			v.StateVersion().Restores == p.StoreEpoch
		s.Entry, _ = mounts.Get(p.MountPath)
		s.Storage, s.Epoch = mounts.Storage(p.MountUUID), v.Epoch()
		s.Restore = engine.RestoreOf(v)
		s.InheritedMaxTTL = v.InheritedMaxTTL()
	})
	if s.Engine = rq.Node.Engines.Of(&s.Entry); !same || s.Engine == nil {
		return errLoginChanged
	}
	rq.Mount, rq.Path = s, p.Path
	tx := enginecall.Request(rq).Storage
	for _, r := range p.Reads {
		tx.Find(r.Key)
		same = same && s.Storage.Find(r.Key).Version == r.Version
	}
	for _, l := range p.Listed {
		tx.List(l.Prefix)
		same = same && s.Storage.SumOf(l.Prefix) == l.Sum
	}
	for _, key := range p.Updated {
		_, exists := tx.Find(key)
		same = same && exists
	}
	if !same {
		return errLoginChanged
	}
	return nil
}

// pendingLoginContext is the associated data for encrypting pending logins.
var pendingLoginContext = []byte("pending login")

// requestID encrypts the pending login.
func (p *pendingLogin) requestID(rq *request.Context) (string, error) {
	if rq.Node.Keys == nil {
		return "", request.ErrNoKeys
	}
	plain, err := json.Marshal(p)
	if err != nil {
		return "", fmt.Errorf("encoding a pending login: %w", err)
	}
	sealed, err := rq.Node.Keys.Seal(plain, pendingLoginContext)
	if err != nil {
		return "", err
	}
	id := base64.RawURLEncoding.EncodeToString(sealed)
	if len(id) > maxRequestID {
		return "", apierror.BadRequest("this login has too many groups or too much metadata for two steps: " +
			"send the passcode in the header X-Vault-MFA")
	}
	return id, nil
}

// openPendingLogin is the inverse of requestID. It refuses a login that no longer waits.
func openPendingLogin(rq *request.Context, id string) (*pendingLogin, error) {
	if id == "" {
		return nil, apierror.BadRequest("missing request ID: send the mfa_request_id of the login's response")
	}
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(id)
	if err != nil || rq.Node.Keys == nil || !rq.Node.AcceptsCredential(sealed) {
		return nil, errInvalidRequestID
	}
	plain, err := rq.Node.Keys.Open(sealed, pendingLoginContext)
	if e, unavailable := errors.AsType[*fsm.Error](err); unavailable {
		return nil, e
	} else if err != nil {
		return nil, errInvalidRequestID
	}
	p := new(pendingLogin)
	if err := json.Unmarshal(plain, p); err != nil {
		return nil, fmt.Errorf("decoding a pending login: %w", err)
	}
	if !rq.Scope().MFA().Awaits(p.Request, rq.State.Now) {
		return nil, errInvalidRequestID
	}
	if err := rq.Clock().CheckDeadline(p.Resumed, p.Request.Deadline); err != nil {
		return nil, err
	}
	return p, nil
}
