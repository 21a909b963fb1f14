// Package credential holds all that the agent has obtained and that can end: the token of its login,
// the secrets of its templates, and the answers in the cache of its listeners.
//
// The store renews each entry, asks the server at intervals whether it still exists, and signals
// when a replacement is due. An entry may be tied to a token in the store, and then ends with it:
//
//	the previous login       the login                 a login through a listener
//	└── a lease (due)        ├── a lease               └── a lease
//	                         └── a child token
//	                             └── a lease           an untied certificate
//
// It holds any number of entries. Their renewals and checks wait in queues, the most urgent one first.
//
// The store never requests a credential and never revokes one. With a File, it outlasts the process.
package credential

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// Source names the part of the agent that has requested a credential.
type Source string

// The sources, whose values are part of the file.
const (
	Login    Source = "login"
	Template Source = "template"
	Listener Source = "listener"
)

// Key identifies a request. The login has no name.
type Key struct {
	Source Source `json:"source"`
	Name   string `json:"name"`
}

// Answer is a response together with its request.
type Answer struct {
	Key       Key       `json:"key"`
	Namespace string    `json:"namespace,omitempty"` // in the header; Path may continue it
	Path      string    `json:"path"`                // without /v1/
	Arguments string    `json:"arguments"`           // of the request, if they are not part of the key
	Token     string    `json:"token"`               // of the request
	Body      []byte    `json:"body"`
	Received  time.Time `json:"received"`
	Tied      bool      `json:"tied"` // it ends with Token
}

// Entry is a credential in the store. Its exported fields do not change.
type Entry struct {
	Answer
	Secret   *api.Secret // the parsed Body
	Restored bool        // from the file

	due, ended context.Context // their causes are the reasons
	markDue    context.CancelCauseFunc
	markEnded  context.CancelCauseFunc
	id         uint64 // in the file

	// Store.mu guards these.
	state
	timers
}

// state is the part of an entry that changes.
type state struct {
	Life     keepalive.Lifetime `json:"life"`
	Metered  bool               `json:"metered"`  // a token with limited uses or a budget
	Replaced bool               `json:"replaced"` // another entry has the key
	Detached bool               `json:"detached"` // it has outlived the token that it was tied to

	verified      bool
	budgetKnown   bool
	lookupRefused bool
	awaitsLogin   bool // a template got it with a token that the store had given up
}

// Due is done when the entry needs a replacement. Its cause is the reason.
func (e *Entry) Due() context.Context { return e.due }

// Ended is done when the entry has left the store, which makes it due as well.
func (e *Entry) Ended() context.Context { return e.ended }

// IsToken reports whether the credential is the given token.
func (e *Entry) IsToken(token string) bool { return token != "" && e.ownToken() == token }

func (e *Entry) ownToken() string {
	if e.Secret.Auth == nil {
		return ""
	}
	return e.Secret.Auth.ClientToken
}

// Config connects a store to the server.
type Config struct {
	Client func(token string) *api.Client
	Log    hclog.Logger
}

// Store is safe for concurrent use.
type Store struct {
	cfg   Config
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu      sync.Mutex
	entries map[*Entry]struct{}
	byKey   map[Key]*Entry // without the replaced entries
	byToken map[string]*Entry
	index   index
	queues  map[queueKey]*queue
	lastID  uint64
	unsaved map[*Entry]struct{} // changed or removed; nil without a file
	warned  time.Time           // of a failed renewal in the cache

	saving   sync.Mutex
	file     *File // nil: none
	saveFail bool  // guarded by saving
}

var (
	errReleased   = errors.New("it is no longer needed")
	errTokenEnded = fmt.Errorf("%w: its token has ended", keepalive.ErrEnded)
	errTokenDue   = errors.New("it would end with the previous token")
)

// NewStore returns an empty store, which the caller must close.
func NewStore(c Config) *Store {
	s := &Store{
		cfg: c, entries: map[*Entry]struct{}{}, byKey: map[Key]*Entry{}, byToken: map[string]*Entry{},
		index: index{}, queues: map[queueKey]*queue{},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.tasks.Go(s.followWallClock)
	return s
}

// Close stops all renewals, and completes the file.
func (s *Store) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.tasks.Wait()
	s.save(true)
}

// Add holds a fresh credential in place of the previous one with its key. That one is still renewed,
// because an application may use it. The file has the credential before Add returns.
func (s *Store) Add(a Answer, life keepalive.Lifetime, metered bool) (*Entry, error) {
	a.Received = time.Now()
	e, err := s.newEntry(a, state{Life: life, Metered: metered, verified: true})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	e.awaitsLogin = a.Key.Source == Template && s.byToken[a.Token] == nil
	s.insert(e)
	s.removeIfOwnerless(e)
	s.propagate()
	s.startTimers(e)
	s.mu.Unlock()
	s.save(false)
	return e, nil
}

func (s *Store) newEntry(a Answer, initial state) (*Entry, error) {
	secret, err := parseSecret(a.Body)
	if err != nil {
		return nil, err
	}
	e := &Entry{Answer: a, Secret: secret, state: initial}
	e.ended, e.markEnded = context.WithCancelCause(context.Background())
	e.due, e.markDue = context.WithCancelCause(e.ended)
	return e, nil
}

func (s *Store) insert(e *Entry) {
	if !e.Replaced {
		if previous := s.byKey[e.Key]; previous != nil {
			s.retire(previous)
		}
		s.byKey[e.Key] = e
	}
	if token := e.ownToken(); token != "" {
		s.byToken[token] = e
	}
	s.lastID++
	e.id = s.lastID
	e.lifeTimer = time.AfterFunc(math.MaxInt64, func() { s.withLock(s.schedule, e) })
	e.checkTimer = time.AfterFunc(math.MaxInt64, func() { s.withLock(s.enqueueCheck, e) })
	s.entries[e] = struct{}{}
	s.index.add(e)
	s.markUnsaved(e)
}

func (s *Store) withLock(f func(*Entry), e *Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(e)
}

// retire handles an entry whose key goes to another one.
func (s *Store) retire(e *Entry) {
	s.markUnsaved(e)
	if e.Replaced = true; !e.Life.Renewable && e.ownToken() == "" {
		s.remove(e, errReleased)
	}
}

// LetEarlierLoginsExpire stops renewing the replaced logins, as an operator expects who has given the agent
// a new credential. Otherwise they are renewed for as long as entries are tied to them.
func (s *Store) LetEarlierLoginsExpire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.index[label{hasSource, string(Login)}] {
		if e.Replaced {
			e.Life.Renewable = false
			s.markUnsaved(e)
			s.schedule(e)
		}
	}
}

// remove drops an entry, and all that is tied to it.
func (s *Store) remove(e *Entry, reason error) {
	if e.ended.Err() != nil {
		return
	}
	if s.byKey[e.Key] == e {
		delete(s.byKey, e.Key)
	}
	if s.byToken[e.ownToken()] == e {
		delete(s.byToken, e.ownToken())
	}
	delete(s.entries, e)
	s.index.remove(e)
	e.lifeTimer.Stop()
	e.checkTimer.Stop()
	e.markEnded(reason)
	s.markUnsaved(e)
	for child := range s.index[label{hasRequester, e.ownToken()}] {
		s.removeIfOwnerless(child)
	}
}

func (e *Entry) hasOwner() bool { return e.Tied && !e.Detached }

// removeIfOwnerless drops an entry that is tied to a token which the store lacks.
func (s *Store) removeIfOwnerless(e *Entry) {
	awaitsLogin := e.awaitsLogin && s.byKey[Key{Source: Login}] == nil // a replacement would be no better
	if e.hasOwner() && s.byToken[e.Token] == nil && !awaitsLogin {
		s.remove(e, errTokenEnded)
	}
}

// propagate applies the state of each token to the secrets of templates that are tied to it.
func (s *Store) propagate() {
	for e := range s.index[label{hasSource, string(Template)}] {
		s.removeIfOwnerless(e)
		owner := s.byToken[e.Token]
		if e.hasOwner() && owner != nil && owner.Replaced && owner.due.Err() != nil && e.outlasts(owner) {
			e.markDue(errTokenDue)
		}
	}
}

// outlasts reports whether the end of a token would cut the entry short.
func (e *Entry) outlasts(token *Entry) bool {
	const rounding = 2 * time.Second
	return e.Life.Renewable || e.Life.End.IsZero() || e.Life.End.Add(rounding).After(token.Life.End)
}

// Find returns the entry of a key, or nil. It checks a restored entry with the server first. If the
// server does not answer, Find fails, and the entry stays.
func (s *Store) Find(ctx context.Context, key Key) (*Entry, error) {
	s.mu.Lock()
	e := s.byKey[key]
	s.mu.Unlock()
	if e == nil {
		return nil, nil
	}
	if err := s.verify(ctx, e); err != nil {
		return nil, fmt.Errorf("cannot check the credential in the persistent cache: %w", err)
	}
	if s.withLock(s.applyClock, e); e.ended.Err() != nil {
		return nil, nil
	}
	return e, nil
}

// verify also makes up for a missed renewal, because the process may end right after the delivery.
func (s *Store) verify(ctx context.Context, e *Entry) error {
	s.mu.Lock()
	restored := e.state
	s.mu.Unlock()
	if restored.verified {
		return nil
	}
	if err := s.check(ctx, e); err != nil {
		return err
	}
	if err := s.endIfRefused(ctx, e); err != nil {
		return err
	}
	s.renewIfDue(ctx, e)
	return nil
}

// Holds reports whether a token is in the store, and therefore descends from a login through the agent.
func (s *Store) Holds(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byToken[token] != nil
}

// Login returns the agent's own token, or nil. It may be restored and not yet checked.
func (s *Store) Login() *Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[Key{Source: Login}]
}

// Select returns the entries that match. It visits all entries.
func (s *Store) Select(matches func(*Entry) bool) (selected []*Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.entries {
		if matches(e) {
			selected = append(selected, e)
		}
	}
	return selected
}

// End drops entries that are known to be dead, and all that is tied to them.
func (s *Store) End(reason error, entries ...*Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.remove(e, reason)
	}
	s.propagate()
}

// Release stops renewing entries that may still be valid, and all that is tied to them.
func (s *Store) Release(entries ...*Entry) { s.End(errReleased, entries...) }

// ReleaseUnused releases the current entries of a source whose names are not in use.
func (s *Store) ReleaseUnused(source Source, isUsed func(name string) bool) {
	entries := s.labeled(label{hasSource, string(source)})
	s.mu.Lock()
	entries = slices.DeleteFunc(entries, func(e *Entry) bool { return e.Replaced || isUsed(e.Key.Name) })
	s.mu.Unlock()
	s.Release(entries...)
}

// Orphan records that the child tokens of a token outlive it.
func (s *Store) Orphan(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for e := range s.index[label{hasRequester, token}] {
		if e.ownToken() != "" {
			e.Detached = true
			s.markUnsaved(e)
		}
	}
}

// Suspect has a token checked soon, after the server has called it invalid. The check of a dead
// token costs nothing, so it is also made for a metered one.
func (s *Store) Suspect(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byToken[token]; e != nil {
		e.suspected = true
		s.scheduleCheck(e, 0)
	}
}
