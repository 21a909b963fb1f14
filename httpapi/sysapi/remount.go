package sysapi

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var remountFields = engine.Fields{"from": engine.Text, "to": engine.Text}

// remount moves a mount synchronously. The migration ID encodes both paths, so any node can report
// the status without stored state.
func remount(rq *request.Context) (*wire.Response, error) {
	from, to := rq.Fields.Text("from"), rq.Fields.Text("to")
	if strings.Trim(from, "/") == "" || strings.Trim(to, "/") == "" {
		return nil, apierror.BadRequest("both 'from' and 'to' path must be specified as a string")
	}
	from, to = strings.Trim(from, "/")+"/", strings.Trim(to, "/")+"/"
	if from == to {
		return nil, apierror.BadRequest("path already in use at %q", to)
	}
	rs, err := rq.CommitAndRespond(&fsm.MoveMount{Caller: rq.CommandCaller(), From: from, To: to},
		wire.LegacySystem(map[string]any{"migration_id": migrationID(rq, from, to)}))
	if err == nil {
		adviseOfMissedSecrets(rq, to)
		if strings.HasPrefix(to, "auth/") {
			revocation.AdviseOfMethodSurvivors(rq, descendants.OfMethod(rq, to))
		}
	}
	return rs, err
}

// migrationID encodes both paths with a MAC that only this cluster can compute.
func migrationID(rq *request.Context, from, to string) string {
	m := hmac.New(sha256.New, rq.State.Cluster.Salt[:])
	m.Write([]byte("migration\x00" + from + "\x00" + to))
	return base64.RawURLEncoding.EncodeToString(append(m.Sum(nil)[:12], from+"\x00"+to...))
}

func remountStatus(rq *request.Context) (*wire.Response, error) {
	id := rq.Fields.Text("migration_id")
	b, err := base64.RawURLEncoding.DecodeString(id)
	if err != nil || len(b) < 12 {
		return nil, apierror.ErrNotFound
	}
	from, to, _ := strings.Cut(string(b[12:]), "\x00")
	if !hmac.Equal([]byte(id), []byte(migrationID(rq, from, to))) {
		return nil, apierror.ErrNotFound
	}
	return wire.LegacySystem(map[string]any{
		"migration_id":   id,
		"migration_info": map[string]any{"source_mount": from, "target_mount": to, "status": "success"},
	}), nil
}
