package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// addSSH replaces the certificate and the key of an answer with their parsed properties.
func (f facts) addSSH(r response) {
	text := r.text("signed_key")
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text))
	c, ok := key.(*ssh.Certificate)
	if err != nil || !ok {
		f["signed_key"] = nil
		return
	}
	serial, err := strconv.ParseUint(r.text("serial_number"), 16, 64)
	f["signed_key"], f["signed_key.newline"] = c.Type(), strings.HasSuffix(text, "\n")
	f["signed_key.serial_matches"] = err == nil && serial == c.Serial
	f["signed_key.type"], f["signed_key.principals"] = c.CertType, slices.Sorted(slices.Values(c.ValidPrincipals))
	f["signed_key.key_id"] = strings.ReplaceAll(c.KeyId, fmt.Sprintf("%x", sha256.Sum256(c.Key.Marshal())), "HASH")
	f["signed_key.valid_after"] = time.Unix(int64(c.ValidAfter), 0).UTC()
	f["signed_key.valid_before"] = time.Unix(int64(c.ValidBefore), 0).UTC()
	f["signed_key.critical_options"], f["signed_key.extensions"] = c.CriticalOptions, c.Extensions
	f["signed_key.issuer"], f["signed_key.algorithm"] = ssh.FingerprintSHA256(c.SignatureKey), c.Signature.Format
	f["signed_key.verifies"] = signatureVerifies(*c)
	if private := r.text("private_key"); private != "" {
		signer, err := ssh.ParsePrivateKey([]byte(private))
		f["private_key"], _ = decodeFile(private, "PRIVATE KEY")
		f["private_key.matches"] = err == nil && bytes.Equal(signer.PublicKey().Marshal(), c.Key.Marshal())
	} else {
		f["signed_key.key"] = ssh.FingerprintSHA256(c.Key)
	}
}

func signatureVerifies(c ssh.Certificate) bool {
	signature := c.Signature
	c.Signature = nil
	unsigned := c.Marshal() // ends with the four bytes of the empty signature's length
	return c.SignatureKey.Verify(unsigned[:len(unsigned)-4], signature) == nil
}
