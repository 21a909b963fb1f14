package mfaapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var methodFields = engine.Fields{
	"method_name": engine.Text, "issuer": engine.Text, "period": engine.Seconds, "key_size": engine.Integer,
	"qr_size":   engine.Integer,
	"algorithm": engine.Text, "digits": engine.Integer, "skew": engine.Integer,
	"max_validation_attempts": engine.Integer,
	"enable_self_enrollment":  engine.Boolean,
}

const defaultMaxAttempts = 5

func methodData(rq *request.Context, m *mfa.Method) object {
	return object{
		"id": m.ID, "name": m.Name, "type": "totp", "issuer": m.Issuer,
		"namespace_id": rq.Namespace.ID, "namespace_path": rq.Namespace.Path,
		"algorithm": m.Parameters.Algorithm, "digits": m.Parameters.Digits, "period": wire.Seconds(m.Parameters.Period),
		"skew":     m.Parameters.Skew,
		"key_size": m.KeySize, "qr_size": m.QRSize, "max_validation_attempts": m.MaxAttempts,
		"enable_self_enrollment": m.SelfEnrollment,
	}
}

func listMethods(rq *request.Context) (*wire.Response, error) {
	info := map[string]object{}
	for _, m := range rq.Scope().MFA().Methods() {
		info[m.ID] = methodData(rq, &m)
	}
	return listWithInfo(info)
}

// methodInPath returns the method whose ID is in the path. A name does not count there, because it
// would give the method a second path that policies do not expect.
func methodInPath(rq *request.Context) (mfa.Method, bool) {
	id := rq.Fields.Text("method_id")
	m, exists := rq.Scope().MFA().Method(id)
	return m, exists && m.ID == id
}

func readMethod(rq *request.Context) (*wire.Response, error) {
	m, exists := methodInPath(rq)
	if !exists {
		return nil, apierror.ErrNotFound
	}
	return respond(methodData(rq, &m)), nil
}

// createMethod updates the method with the given name if there is one.
func createMethod(rq *request.Context) (*wire.Response, error) {
	old, exists := rq.Scope().MFA().Method(rq.Fields.Text("method_name"))
	random := tokencrypto.Random{Source: rq.Node.Rand}
	if !exists {
		old.ID = random.UUID()
	}
	rs, err := rq.Responder().Prerender(respond(object{"method_id": old.ID}))
	if err = cmp.Or(random.Err, err); err != nil {
		return nil, err
	}
	return rs, putMethod(rq, &old)
}

func updateMethod(rq *request.Context) (*wire.Response, error) {
	old, exists := methodInPath(rq)
	if !exists {
		return nil, apierror.New(http.StatusNotFound, "no MFA method has this ID: create one at "+totpPath)
	}
	if named, taken := rq.Scope().MFA().Method(rq.Fields.Text("method_name")); taken && named.ID != old.ID {
		return nil, apierror.BadRequest("an MFA method with the name %q already exists", named.Label())
	}
	return nil, putMethod(rq, &old)
}

// putMethod replaces old. As in Vault, omitted fields other than the name get their defaults.
func putMethod(rq *request.Context, old *mfa.Method) error {
	f := rq.Fields
	m := mfa.Method{
		ID: old.ID, Version: old.Version, Name: cmp.Or(f.Text("method_name"), old.Name), Issuer: f.Text("issuer"),
		Parameters: mfa.Parameters{Algorithm: "SHA1", Digits: 6, Period: 30 * time.Second, Skew: 1}, KeySize: 20,
		QRSize:         200,
		MaxAttempts:    cmp.Or(f.Integer("max_validation_attempts"), defaultMaxAttempts),
		SelfEnrollment: f.Boolean("enable_self_enrollment"),
	}
	engine.Set(f, "algorithm", &m.Parameters.Algorithm)
	engine.Set(f, "digits", &m.Parameters.Digits)
	engine.Set(f, "period", &m.Parameters.Period)
	engine.Set(f, "skew", &m.Parameters.Skew)
	engine.Set(f, "key_size", &m.KeySize)
	engine.Set(f, "qr_size", &m.QRSize)
	if err := m.Check(); err != nil {
		return apierror.BadRequest("%v", err)
	}
	err := rq.Commit(&fsm.PutMFAMethod{Caller: rq.CommandCaller(), Method: m})
	if err == nil && m.SelfEnrollment {
		adviseOfSelfEnrollment(rq, m.ID)
	}
	return err
}

// adviseOfSelfEnrollment names the enforcements that accept a method with self-enrollment.
func adviseOfSelfEnrollment(rq *request.Context, method string) {
	var names []string
	for name, e := range rq.Scope().MFA().Enforcements {
		if slices.Contains(e.Methods, method) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		rq.Advise("With self-enrollment, the password of a person without a key is enough to pass these "+
			"enforcements: %s", request.QuoteNames(names))
	}
}

func deleteMethod(rq *request.Context) (*wire.Response, error) {
	if m, exists := methodInPath(rq); !exists && m.ID != "" {
		return nil, apierror.BadRequest("the path needs the ID of the method %q, which is %s", m.Name, m.ID)
	}
	return nil, rq.Commit(&fsm.DeleteMFAMethod{Caller: rq.CommandCaller(), ID: rq.Fields.Text("method_id")})
}
