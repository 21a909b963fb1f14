package clusterapi

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/pgpkey"
)

// shareHolders has the PGP key for each new unseal key, or is empty if those are returned in clear.
type shareHolders []pgpkey.Recipient

// parseShareHolders reads a field that has no PGP keys, or one for each share.
func parseShareHolders(rq *request.Context, field string, shares int) (shareHolders, error) {
	if err := checkKeyList(rq, field); err != nil {
		return nil, err
	}
	keys := rq.Fields.Strings(field)
	if len(keys) > 0 && len(keys) != shares {
		return nil, apierror.BadRequest("count mismatch between number of provided PGP keys and number of shares: "+
			"%s has %d keys, want %d", field, len(keys), shares)
	}
	return checkPGPKeys(rq, field, keys)
}

// checkKeyList refuses a value such as {}, which the lenient decoder reads as no keys. The new keys would be
// returned in clear. Clients send null, [] or "" if they want that.
func checkKeyList(rq *request.Context, field string) error {
	sent := rq.Input.Data[field]
	if list, isList := sent.([]any); sent == nil || sent == "" || isList && len(list) == 0 ||
		len(rq.Fields.Strings(field)) > 0 {
		return nil
	}
	return apierror.BadRequest("%s must be a list of PGP keys: omit it to get the new keys in clear", field)
}

// parseTokenHolder reads a field with the PGP key for a root token. Without a key, the result is nil.
func parseTokenHolder(rq *request.Context, field string) (*pgpkey.Recipient, error) {
	key := rq.Fields.Text(field)
	if key == "" {
		return nil, nil
	}
	recipients, err := checkPGPKeys(rq, field, []string{key})
	if err != nil {
		return nil, err
	}
	return &recipients[0], nil
}

// checkPGPKeys waits for the scheduler, because crafted keys take seconds. A client without a token shares
// the lane of other invented input, or it could keep token holders from generating RSA keys.
func checkPGPKeys(rq *request.Context, field string, keys []string) ([]pgpkey.Recipient, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	work := engine.PublicGuess
	if rq.HasToken() {
		work = engine.LongWork
	}
	release, err := rq.Pacer().AwaitCPU(rq.Ctx, work)
	if err != nil {
		return nil, err
	}
	defer release()
	checker, recipients := pgpkey.Checker{Now: rq.Node.Now()}, make([]pgpkey.Recipient, len(keys))
	for i, key := range keys {
		if recipients[i], err = checker.Check([]byte(key)); err != nil {
			return nil, apierror.BadRequest("cannot use PGP key %d of %s: %v", i+1, field, err)
		}
	}
	return recipients, nil
}

func (h shareHolders) fingerprints() (list []string) {
	for _, r := range h {
		list = append(list, r.Fingerprint)
	}
	return list
}

// encode returns new keys in the two encodings of Vault's responses. As in Vault, a PGP message holds its
// key in hexadecimal.
func (h shareHolders) encode(keys [][]byte) (inHex, inBase64 []string, err error) {
	inHex, inBase64 = []string{}, []string{}
	for i, key := range keys {
		if len(h) > 0 {
			if key, err = h[i].Encrypt(hex.AppendEncode(nil, key)); err != nil {
				return nil, nil, fmt.Errorf("encrypting unseal key %d: %w", i+1, err)
			}
		}
		inHex, inBase64 = append(inHex, hex.EncodeToString(key)), append(inBase64, base64.StdEncoding.EncodeToString(key))
	}
	return inHex, inBase64, nil
}

// encryptToken returns a PGP message in base64.
func encryptToken(holder *pgpkey.Recipient, id string) (string, error) {
	message, err := holder.Encrypt([]byte(id))
	return base64.StdEncoding.EncodeToString(message), err
}
