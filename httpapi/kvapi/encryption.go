package kvapi

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

var sealContext = []byte(kv.SealContext)

var errNoSealer = fsm.Errorf(fsm.Unavailable, "this node has no key for encrypting secrets yet")

// bindingKey is the key with which one value is bound to its place; see the package comment.
type bindingKey []byte

const bindingKeyBytes = 16

// appendBindings appends the bindings for count consecutive versions of a secret.
func (k bindingKey) appendBindings(out []byte, p *fsm.SecretPath, first uint64, count int) []byte {
	b := make([]byte, 0, len(p.UUID)+len(p.Name)+2+8+sha256.Size)
	place := append(append(append(append(b, p.UUID...), 0), p.Name...), 0)
	mac := hmac.New(sha256.New, k)
	for i := range count {
		if i > 0 {
			mac.Reset()
		}
		message := binary.BigEndian.AppendUint64(place, first+uint64(i))
		mac.Write(message)
		out = append(out, mac.Sum(message)[len(message):][:kv.BindingBytes]...)
	}
	return out
}

// seal encrypts the JSON of a value under a new binding key.
func seal[V any](n *request.Node, value map[string]V) (sealed []byte, key bindingKey, err error) {
	if n.Engines.Sealer == nil {
		return nil, nil, errNoSealer
	}
	key = make(bindingKey, bindingKeyBytes, 512)
	if _, err := io.ReadFull(n.Rand, key); err != nil {
		return nil, nil, fmt.Errorf("generating a binding key: %w", err)
	}
	buffer := bytes.NewBuffer(key)
	e := json.NewEncoder(buffer)
	e.SetEscapeHTML(false)
	if err := e.Encode(value); err != nil {
		return nil, nil, fmt.Errorf("encoding a secret: %w", err)
	}
	plain := bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
	if size := len(plain) - bindingKeyBytes; size > kv.MaxValue {
		return nil, nil, apierror.BadRequest("the secret has %d bytes as JSON, at most %d are allowed",
			size, kv.MaxValue)
	}
	sealed, err = n.Engines.Sealer.Seal(plain, sealContext)
	return sealed, key, err
}

// open returns the JSON of a version, after verifying that the version belongs at p.
func open(n *request.Node, p *fsm.SecretPath, v *kv.Version) (value []byte, key bindingKey, err error) {
	if n.Engines.Sealer == nil {
		return nil, nil, errNoSealer
	}
	plain, err := n.Engines.Sealer.Open([]byte(v.Sealed), sealContext)
	if err != nil {
		return nil, nil, fmt.Errorf("decrypting version %d of %s%s: %w", v.Number, p.Mount, p.Name, err)
	}
	var binding [kv.BindingBytes]byte
	if key = plain[:min(len(plain), bindingKeyBytes)]; !hmac.Equal(key.appendBindings(binding[:0], p, v.Number, 1),
		[]byte(v.Binding)) {
		return nil, nil, fmt.Errorf("version %d of %s%s holds a value that was written to another place",
			v.Number, p.Mount, p.Name)
	}
	return plain[len(key):], key, nil
}

// openForResponse is open within the memory for responses.
func openForResponse(rq *request.Context, p *fsm.SecretPath, v *kv.Version) ([]byte, error) {
	if err := rq.Memory().Reserve(int64(len(v.Sealed))); err != nil {
		return nil, err
	}
	value, _, err := open(rq.Node, p, v)
	return value, err
}

// decode decodes an opened value within the memory for responses. Numbers become json.Number.
func decode(rq *request.Context, value []byte) (map[string]any, error) {
	if err := rq.Memory().Reserve(limit.DecodedSize(value)); err != nil {
		return nil, err
	}
	return field.ReadJSON(value)
}

// openCustomMetadata returns the JSON of the custom metadata of a secret, which is null without any.
func openCustomMetadata(n *request.Node, t kv.Table, p *fsm.SecretPath, s *kv.Secret) ([]byte, error) {
	if !s.HasCustomMetadata {
		return null, nil
	}
	v, _ := t.Version(p.Name, kv.CustomMetadata)
	value, _, err := open(n, p, &v)
	return value, err
}
