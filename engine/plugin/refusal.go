package plugin

import (
	"net/http"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
)

// Refusal is an error with which a plugin has answered. The plugin may have done a part of its work.
type Refusal struct {
	Status int // the HTTP status that Vault gives it
	Text   string
	// Unsupported is true if the plugin has no such path or operation.
	Unsupported bool
	// InvalidCredentials marks a failed login that counts towards a lockout.
	InvalidCredentials bool
}

// Error implements error.
func (r *Refusal) Error() string { return r.Text }

const invalidCredentials = "invalid credentials"

// statusOfText has the statuses of the SDKs' common errors, most of which have no type in the protocol.
var statusOfText = map[string]int{
	invalidCredentials:      http.StatusBadRequest,
	"invalid request":       http.StatusBadRequest,
	"permission denied":     http.StatusForbidden,
	"unsupported path":      http.StatusNotFound,
	"unsupported operation": http.StatusMethodNotAllowed,
	"upstream rate limited": http.StatusBadGateway,

	"functionality on this path has been removed": http.StatusNotFound,
}

// newRefusal converts the error of a reply, which may be nil. status applies to errors of no known kind.
func newRefusal(e *pb.ProtoError, status int) *Refusal {
	r := &Refusal{Status: status, Text: e.GetErrMsg(), InvalidCredentials: e.GetErrMsg() == invalidCredentials}
	if known, ok := statusOfText[r.Text]; ok {
		r.Status = known
	}
	switch e.GetErrType() {
	case pb.ErrTypeUserError, pb.ErrTypeStatusBadRequest:
		r.Status = http.StatusBadRequest
	case pb.ErrTypeCodedError:
		if e.ErrCode >= 400 && e.ErrCode <= 599 {
			r.Status = int(e.ErrCode)
		}
	case pb.ErrTypeUnsupportedOperation, pb.ErrTypeUnsupportedPath:
		r.Unsupported = true
	}
	return r
}
