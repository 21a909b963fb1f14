package cert

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/internal/certparse"
)

// digest identifies a certificate, or a subject.
type digest = [sha256.Size]byte

// trustedEntry is the part of an entry that decides whether a chain matches it. It keeps no parsed
// certificates, which are several times as large as the stored ones.
type trustedEntry struct {
	name        string
	stored      []byte
	constraints constraints
	pinned      bool
	certs       []digest
	authorities []authority // empty if pinned
}

// authority is the CA at the same position of trustedEntry.certs.
type authority struct {
	subject digest
	der     []byte
}

func decodeTrusted(name string, stored []byte) (*trustedEntry, error) {
	var e entry
	if err := json.Unmarshal(stored, &e); err != nil {
		return nil, fmt.Errorf("decoding stored certificate entry %q: %w", name, err)
	}
	parsed, err := parseTrusted(e.Certificate)
	if err != nil {
		// Drop the error code: a corrupt entry is an internal error, not a bad request.
		return nil, fmt.Errorf("parsing stored certificate entry %q: %w", name, errors.New(err.Error()))
	}
	t := &trustedEntry{name: name, stored: stored, constraints: e.constraints(), pinned: parsed.pinned}
	t.certs = digestsOf(parsed.certs)
	if !t.pinned {
		t.authorities = make([]authority, len(parsed.certs))
		for i, c := range parsed.certs {
			t.authorities[i] = authority{sha256.Sum256(c.RawSubject), c.Raw}
		}
	}
	return t, nil
}

func digestsOf(certs []*x509.Certificate) (digests []digest) {
	for _, c := range certs {
		digests = append(digests, sha256.Sum256(c.Raw))
	}
	return digests
}

func (t *trustedEntry) contains(c digest) bool { return slices.Contains(t.certs, c) }

// trustStore indexes the entries and CRLs of one state of a mount. Logins share it, and never change it.
type trustStore struct {
	source  storage.Store
	entries []*trustedEntry // pinned entries first, then sorted by name
	byName  map[string]*trustedEntry
	// Each position in entries is in one of these two. It is in byHolder if the entry has a CA and
	// lists the exact names of the clients, because many such entries may share the CA.
	byCertificate map[digest][]int
	byHolder      map[string][]int
	roots         map[digest][][]byte // the DER of the different CAs, by subject
	revoked       [][]byte            // the parts of all CRLs
}

// newTrustStore parses only the entries that differ from those of the previous state.
func newTrustStore(s storage.Store, previous map[string]*trustedEntry) (*trustStore, error) {
	all := &trustStore{
		source: s, byName: make(map[string]*trustedEntry, len(previous)), byCertificate: map[digest][]int{},
		byHolder: map[string][]int{}, roots: map[digest][][]byte{},
	}
	var pinned, others []*trustedEntry
	for key, stored := range s.All {
		if strings.HasPrefix(key, crlPrefix) || strings.HasPrefix(key, crlPartPrefix) {
			all.revoked = append(all.revoked, stored.Value)
		}
		name, isEntry := strings.CutPrefix(key, "cert/")
		if !isEntry {
			continue
		}
		t := previous[name]
		if t == nil || !bytes.Equal(t.stored, stored.Value) {
			var err error
			if t, err = decodeTrusted(name, stored.Value); err != nil {
				return nil, err
			}
		}
		if t.pinned {
			pinned = append(pinned, t)
		} else {
			others = append(others, t)
		}
	}
	isRoot := map[digest]bool{}
	for _, t := range slices.Concat(pinned, others) {
		all.add(t)
		for i, ca := range t.authorities {
			if id := t.certs[i]; !isRoot[id] {
				isRoot[id] = true
				all.roots[ca.subject] = append(all.roots[ca.subject], ca.der)
			}
		}
	}
	return all, nil
}

func (s *trustStore) add(t *trustedEntry) {
	position := len(s.entries)
	s.entries = append(s.entries, t)
	s.byName[t.name] = t
	if holders := t.constraints.exactNames(); len(holders) > 0 && !t.pinned {
		for _, name := range holders {
			s.byHolder[name] = append(s.byHolder[name], position)
		}
		return
	}
	for _, c := range t.certs {
		s.byCertificate[c] = append(s.byCertificate[c], position)
	}
}

// candidates returns the entries that may match one of the chains, in the order in which a login tries
// them. If name is not empty, only that entry is a candidate.
func (s *trustStore) candidates(name string, client clientNames, chains [][]digest) (found []*trustedEntry) {
	if name != "" {
		if t := s.byName[name]; t != nil {
			found = append(found, t)
		}
		return found
	}
	var positions []int
	for _, holder := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(client...)))) {
		positions = append(positions, s.byHolder[holder]...)
	}
	for _, c := range slices.Concat(chains...) {
		positions = append(positions, s.byCertificate[c]...)
	}
	slices.Sort(positions)
	for _, position := range slices.Compact(positions) {
		found = append(found, s.entries[position])
	}
	return found
}

// rootsFor returns the trusted CAs at which a chain of the sent certificates can end.
func (s *trustStore) rootsFor(sent []*x509.Certificate) (*x509.CertPool, error) {
	subjects := map[digest]bool{sha256.Sum256(sent[0].RawSubject): true} // the client may be a trusted CA itself
	for _, c := range sent {
		subjects[sha256.Sum256(c.RawIssuer)] = true
	}
	pool := x509.NewCertPool()
	for subject := range subjects { // order: the pool separates the subjects
		for _, der := range s.roots[subject] {
			c, err := certparse.Certificate(der)
			if err != nil {
				return nil, err
			}
			pool.AddCert(c)
		}
	}
	return pool, nil
}

// chains returns all chains from the client's certificate, sent[0], to a trusted certificate. If
// there is none, it returns the verification error.
func (s *trustStore) chains(sent []*x509.Certificate, now time.Time) ([][]*x509.Certificate, error) {
	roots, err := s.rootsFor(sent)
	if err != nil {
		return nil, err
	}
	opts := x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range sent[1:] {
		opts.Intermediates.AddCert(c)
	}
	chains, err := sent[0].Verify(opts)
	if positions := s.byCertificate[sha256.Sum256(sent[0].Raw)]; len(positions) > 0 && s.entries[positions[0]].pinned {
		// Use a separate pool, so that a pinned certificate verifies only itself.
		opts.Roots = x509.NewCertPool()
		opts.Roots.AddCert(sent[0])
		var pinnedChains [][]*x509.Certificate
		pinnedChains, err = sent[0].Verify(opts)
		chains = append(chains, pinnedChains...)
	}
	if len(chains) > 0 {
		return chains, nil
	}
	return nil, err
}

// cachedMounts is the number of recently used mounts that keep their trustStore.
const cachedMounts = 1024

// trustCache holds the latest trustStore of a mount. Its lock lets a burst of logins build only one.
type trustCache struct {
	mu    sync.Mutex
	store *trustStore
}

// loadTrustStore returns the index of the request's storage. A storage.Store is immutable, so an index
// that was built from an equal one is never stale, whatever has written to the mount.
func (m method) loadTrustStore(rq *engine.Request) (*trustStore, error) {
	dependOnTrust(rq)
	c := &trustCache{store: &trustStore{}}
	if known, ok := m.trust.Get(rq.Mount.UUID); ok {
		c = known
	} else if known, ok, _ := m.trust.PeekOrAdd(rq.Mount.UUID, c); ok {
		c = known
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := rq.Storage.Snapshot(); c.store.source != s {
		built, err := newTrustStore(s, c.store.byName)
		if err != nil {
			return nil, err
		}
		c.store = built
	}
	return c.store, nil
}
