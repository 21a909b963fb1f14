package sshca

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// encodeKRL returns a key revocation list in the format of OpenSSH's PROTOCOL.krl:
//
//	"SSHKRL\n\0" | u32 format 1 | u64 version | u64 date | u64 flags | string reserved | string comment
//	byte 1 (certificates) | string { string CA key | string reserved | byte 0x20 | string { u64 serial… } }
//
// The CA key is empty, which stands for every authority. So the list stays complete after an issuer
// is deleted, which hosts may still trust. The serial numbers are random, and match no other certificate.
func encodeKRL(calendar token.Calendar, version token.Instant, serials []engine.Serial) []byte {
	krl := append([]byte("SSHKRL\n\x00"), ssh.Marshal(struct {
		Format               uint32
		Version, Date, Flags uint64
		Reserved, Comment    string
	}{Format: 1, Version: uint64(version), Date: uint64(unixSeconds(calendar.Date(version)))})...)
	if len(serials) == 0 {
		return krl
	}
	numbers := make([]byte, 0, 8*len(serials))
	for _, s := range serials {
		numbers = binary.BigEndian.AppendUint64(numbers, s.Int().Uint64())
	}
	type section struct {
		Type uint8
		Data []byte
	}
	anyAuthority := ssh.Marshal(struct{ CAKey, Reserved string }{})
	return append(krl, ssh.Marshal(section{1, append(anyAuthority, ssh.Marshal(section{0x20, numbers})...)})...)
}

// maxKRLAge bounds the use of a cached list. Its versions cover only the issuers that the mount
// remembers, and a restore can keep the certificates of one that it does not.
const maxKRLAge = 5 * time.Second

// krlCache holds the encoded revocation lists of the mounts that hosts have recently asked.
type krlCache struct {
	mu      sync.Mutex
	byMount map[string]cachedKRL // by UUID
}

type cachedKRL struct {
	versions []token.Instant // of the lists of the issuers
	built    token.Instant
	body     []byte
}

func (e *Engine) readKRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	a, err := loadAuthority(rq)
	if err != nil {
		return nil, err
	}
	var versions []token.Instant
	for _, id := range a.Deleted {
		versions = append(versions, rq.Certificates.Revocations(id).Version)
	}
	for _, is := range a.Issuers {
		versions = append(versions, rq.Certificates.Revocations(is.ID).Version)
	}
	return &engine.Response{Raw: &engine.Raw{
		ContentType: "application/octet-stream", Body: e.lists.get(rq, versions),
	}}, nil
}

// get returns a list that is at least as new as the versions. Concurrent requests build it once.
func (c *krlCache) get(rq *engine.Request, versions []token.Instant) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	isOld := func(_ string, l cachedKRL) bool { return rq.Now.Sub(l.built) > maxKRLAge }
	if l, ok := c.byMount[rq.Mount.UUID]; ok && slices.Equal(l.versions, versions) && !isOld("", l) {
		return l.body
	}
	c.byMount = orEmpty(c.byMount)
	maps.DeleteFunc(c.byMount, isOld)
	body := encodeKRL(rq.Calendar, slices.Max(append([]token.Instant{0}, versions...)), rq.Certificates.RevokedSerials("", 0))
	c.byMount[rq.Mount.UUID] = cachedKRL{versions, rq.Now, body}
	return body
}
