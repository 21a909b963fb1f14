package enginecall

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// LoginData returns the token.Login.Data of a service token. It appends a word for each certificate of
// the login, because a renewal need not present them:
//
//	ENTRY FINGERPRINT base64(digest, signature, serial) base64(digest, signature, serial) …
//
// Nodes below fsm.OriginVersion would take these words for a part of the fingerprint.
func LoginData(rq *request.Context, l *engine.Login) string {
	if len(l.Chain) == 0 || !rq.Node.SupportsVersion(fsm.OriginVersion) {
		return l.Data
	}
	words := []string{l.Data}
	for _, ref := range l.Chain {
		words = append(words, base64.RawStdEncoding.EncodeToString(slices.Concat(ref.Digest[:], ref.Signature[:], ref.Serial)))
	}
	return strings.Join(words, " ")
}

// chainOfLogin is the inverse of LoginData. For an older token it returns the leaf, with its fingerprint
// as the digest.
func chainOfLogin(rec *token.Record) (chain []engine.CertificateRef) {
	add := func(b []byte, err error) {
		if err == nil && len(b) > 2*sha256.Size {
			chain = append(chain, engine.CertificateRef{
				Digest: [sha256.Size]byte(b), Signature: [sha256.Size]byte(b[sha256.Size:]), Serial: b[2*sha256.Size:],
			})
		}
	}
	words := strings.Fields(rec.Login.Data)
	if serial, ok := new(big.Int).SetString(rec.Meta["serial_number"], 10); ok && len(words) == 2 {
		fingerprint, err := hex.DecodeString(words[1])
		add(slices.Concat(fingerprint, make([]byte, sha256.Size), []byte(engine.SerialOf(serial))), err)
	}
	for _, word := range words[min(2, len(words)):] {
		add(base64.RawStdEncoding.DecodeString(word))
	}
	return chain
}

// checkLoginChain refuses to renew the token of a revoked client certificate.
func checkLoginChain(rq *request.Context, rec *token.Record) error {
	if rq.Mount.Entry.Type != "cert" {
		return nil
	}
	// This is not rq.Barrier: the request has read its token and its mount before.
	if err := rq.Node.Barrier(rq.Ctx); err != nil {
		return apierror.AsUnavailable(err)
	}
	if ChainRevoked(rq, chainOfLogin(rec)) {
		return engine.ErrCertificateRevoked
	}
	return nil
}
