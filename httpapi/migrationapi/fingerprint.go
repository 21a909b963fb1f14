package migrationapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Beside the inventory, grove migrate stores a fingerprint of each object that it has copied. A fingerprint
// may be the hash of a password, so it is encrypted as the secret itself is:
//
//	fingerprintPrefix + hash of the name => encrypted(fingerprint | "\n" | name)
const fingerprintPrefix = "migration-fingerprint/"

// fingerprintWrites returns the writes for the field fingerprints.
func fingerprintWrites(rq *request.Context) (writes []fsm.Write, _ error) {
	for name, fingerprint := range rq.Fields.Pairs("fingerprints") {
		key := fingerprintPrefix + hashOfName(name)
		switch {
		case fingerprint == "":
			writes = append(writes, fsm.Write{Kind: fsm.WriteDelete, Key: key})
			continue
		case strings.Contains(fingerprint, "\n"):
			return nil, apierror.BadRequest("fingerprints: want values without a line break")
		case rq.Node.Keys == nil:
			return nil, request.ErrNoKeys
		}
		sealed, err := rq.Node.Keys.Seal([]byte(fingerprint+"\n"+name), []byte(fingerprintPrefix))
		if err != nil {
			return nil, err
		}
		writes = append(writes, fsm.Write{Kind: fsm.WritePut, Key: key, Value: sealed})
	}
	return writes, nil
}

func readFingerprints(rq *request.Context, s storage.Store) (byName map[string]string, err error) {
	byName = map[string]string{}
	// A fingerprint lets its reader guess a secret. Only a token that may migrate gets them.
	update := rq.Scope().TokenACL(&rq.Caller, 0).Allowed(acl.Request{Op: acl.Update, Path: rq.Path})
	if !update.Allowed || !update.Sudo {
		return byName, nil
	}
	s.Walk(fingerprintPrefix, func(_ string, e storage.Entry) bool {
		if rq.Node.Keys == nil {
			err = request.ErrNoKeys
			return false
		}
		var plain []byte
		plain, err = rq.Node.Keys.Open(e.Value, []byte(fingerprintPrefix))
		fingerprint, name, _ := strings.Cut(string(plain), "\n")
		byName[name] = fingerprint
		return err == nil
	})
	return byName, err
}
