package credential

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
	"github.com/tokengrove/grove/cmd/grove/outfile"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// The file has this layout. Each write has a new salt, and therefore a new key.
//
//	"grove agent cache 1\n" | salt (32) | nonce (12) | the content as JSON, in AES-256-GCM | tag (16)
const (
	fileName   = "grove-agent-cache"
	fileHeader = "grove agent cache 1\n"
	saltSize   = 32
)

// saveInterval bounds how long the file lacks a renewal or an end. The check of a restored entry
// makes up for both.
const saveInterval = time.Second

// File is the persistent cache.
type File struct {
	Folder      string
	AccountFile string // has the token of the service account, from which the key is derived
	Origin      string // describes the server and the login; the content of another origin is refused
	Discard     bool   // deletes the file after its import, and writes no further one

	account string // the last identity in AccountFile
	journal journal
}

type content struct {
	Origin  string   `json:"origin"`
	Records []record `json:"records"`
	Ended   []uint64 `json:"ended,omitempty"` // only in the journal
}

type record struct {
	ID     uint64 `json:"id"`
	Answer Answer `json:"answer"`
	State  state  `json:"state"`
}

func (f *File) path() string { return filepath.Join(f.Folder, fileName) }

// Persist restores the entries of a file, and from then on writes the store to it. It must precede all
// other calls. After an error the store is empty, and replaces the file if it can.
func (s *Store) Persist(f *File) error {
	if err := f.readAccount(); err != nil {
		return fmt.Errorf("service_account_token_file: %w", err)
	}
	if err := os.MkdirAll(f.Folder, 0o700); err != nil {
		return err
	}
	sealed, err := os.ReadFile(f.path())
	if err == nil {
		if err = s.restore(f, sealed); err == nil && f.Discard {
			return errors.Join(os.Remove(f.path()), f.removeJournal())
		}
	}
	s.mu.Lock()
	s.file, s.unsaved = f, map[*Entry]struct{}{}
	s.mu.Unlock()
	s.tasks.Go(func() {
		for keepalive.Pause(s.ctx, saveInterval) {
			s.save(false)
		}
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", f.path(), err)
	}
	return nil
}

func (s *Store) restore(f *File, sealed []byte) error {
	c, err := unseal(sealed, f.account)
	if err != nil {
		return err
	}
	if c.Origin != f.Origin {
		return errors.New("it belongs to another server, namespace, login method or role")
	}
	if c.Records, err = f.replayJournal(c.Records, journalSecret(f.account, sealed)); err != nil {
		return err
	}
	var entries []*Entry
	for _, r := range c.Records {
		e, err := s.newEntry(r.Answer, r.State)
		if err != nil {
			return err
		}
		if e.Restored = true; !e.Life.End.IsZero() {
			e.Life.End = time.Now().Add(time.Until(e.Life.End)) // adds the monotonic clock
		}
		entries = append(entries, e)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.insert(e)
	}
	for _, e := range entries {
		s.removeIfOwnerless(e)
	}
	s.propagate()
	s.cfg.Log.Info("restored the persistent cache", "credentials", len(s.entries))
	if login := s.byKey[Key{Source: Login}]; login != nil && !login.Life.End.IsZero() && time.Until(login.Life.End) <= 0 {
		s.cfg.Log.Warn("the token in the persistent cache has expired")
	}
	for _, e := range entries {
		s.startTimers(e)
	}
	return nil
}

func (s *Store) markUnsaved(e *Entry) {
	if s.unsaved != nil {
		s.unsaved[e] = struct{}{}
	}
}

// save writes the changes of the store. Concurrent calls share one write. The last call leaves no journal.
func (s *Store) save(last bool) {
	if s.file == nil {
		return
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	changes, entries := len(s.unsaved), len(s.entries)
	s.mu.Unlock()
	rewrites := s.saveFail || (last && changes+s.file.journal.records > 0)
	if changes == 0 && !rewrites {
		return
	}
	_ = s.file.readAccount() // the last identity serves while the file is being replaced
	var err error
	if rewrites || !s.file.mayAppend(changes, entries) {
		err = s.file.write(s.takeUnsaved(true))
	} else {
		err = s.file.appendToJournal(s.takeUnsaved(false))
	}
	if err != nil && !s.saveFail {
		s.cfg.Log.Warn("cannot write the persistent cache, so the next start may replace credentials", "error", err)
	}
	s.saveFail = err != nil
}

// takeUnsaved returns the changes since its last call, or else all entries.
func (s *Store) takeUnsaved(all bool) content {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, entries := content{Origin: s.file.Origin}, s.unsaved
	if s.unsaved = map[*Entry]struct{}{}; all {
		entries = s.entries
	}
	for e := range entries {
		if e.ended.Err() != nil {
			c.Ended = append(c.Ended, e.id)
		} else {
			c.Records = append(c.Records, record{e.id, e.Answer, e.state})
		}
	}
	return c
}

func (f *File) write(c content) error {
	sealed, err := seal(c, f.account)
	if err != nil {
		return err
	}
	out, err := outfile.Create(context.Background(), f.path(), nil)
	if err != nil {
		return err
	}
	defer out.Close()
	if _, err := out.Write(sealed); err != nil {
		return err
	}
	if err := out.Commit(); err != nil {
		return err
	}
	f.journal = journal{account: f.account, secret: journalSecret(f.account, sealed)}
	return f.removeJournal()
}

// readAccount keeps the claims that name the pod and its service account, which stay the same when
// Kubernetes rotates the token. Any other token counts as a whole.
func (f *File) readAccount() error {
	token, err := textfile.Read(f.AccountFile)
	if err != nil {
		return err
	}
	if token = strings.TrimSpace(token); token == "" {
		return fmt.Errorf("%s is empty", f.AccountFile)
	}
	var claims struct {
		Sub        string
		LegacyUID  string                                             `json:"kubernetes.io/serviceaccount/service-account.uid"`
		Kubernetes struct{ Pod, ServiceAccount struct{ UID string } } `json:"kubernetes.io"`
	}
	if decodeClaims(token, &claims); claims.Sub != "" {
		token = fmt.Sprintf("%q %q %q %q", claims.Sub, claims.LegacyUID, claims.Kubernetes.ServiceAccount.UID, claims.Kubernetes.Pod.UID)
	}
	f.account = token
	return nil
}

func newCipher(account string, salt []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, []byte(account), salt, fileHeader, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func seal(c content, account string) ([]byte, error) {
	plain, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return encrypt(plain, account)
}

func encrypt(plain []byte, account string) ([]byte, error) {
	salt := make([]byte, saltSize)
	rand.Read(salt)
	aead, err := newCipher(account, salt)
	if err != nil {
		return nil, err
	}
	return aead.Seal(append([]byte(fileHeader), salt...), nil, plain, nil), nil
}

func unseal(sealed []byte, account string) (c content, _ error) {
	rest, ok := bytes.CutPrefix(sealed, []byte(fileHeader))
	if !ok || len(rest) < saltSize {
		return c, errors.New("it is damaged, or has the format of another release")
	}
	aead, err := newCipher(account, rest[:saltSize])
	if err != nil {
		return c, err
	}
	plain, err := aead.Open(nil, nil, rest[saltSize:], nil)
	if err != nil {
		return c, errors.New("it is damaged, or belongs to another pod or service account")
	}
	if json.Unmarshal(plain, &c) != nil { // the error could quote a secret
		return content{}, errors.New("its content is damaged")
	}
	return c, nil
}
