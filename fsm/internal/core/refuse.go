package core

import (
	"errors"

	"github.com/tokengrove/grove/fsm/refusal"
)

// refusalVersion is the cluster version from which sessions and idempotency records store a refusal
// as its reason and arguments. Before, they store its text, which is then part of the state hash.
const refusalVersion = 4

// Refuse returns the Result of a refused command. Metadata.explain adds the message.
func Refuse(c Code, reason refusal.Reason, args ...any) Result {
	return Result{Code: c, Refusal: refusal.New(reason, args...)}
}

// RefuseFor is Refuse for the error of a validation, which should be a *refusal.Refusal. The text of
// any other error is stored as it is.
func RefuseFor(c Code, err error) Result {
	if r, ok := errors.AsType[*refusal.Refusal](err); ok {
		return Result{Code: c, Refusal: r}
	}
	return Result{Code: c, Message: err.Error()}
}

// RefuseInvalid returns the Result of a command that consists of one validated change: the refusal
// for err, or success if err is nil.
func RefuseInvalid(err error) Result {
	if err == nil {
		return Result{}
	}
	return RefuseFor(Invalid, err)
}

// refuseBecause is Refuse for a reason whose text includes the text of cause. If cause is a refusal,
// it must have no arguments, because only its reason is stored.
func refuseBecause(c Code, reason refusal.Reason, cause error, args ...any) Result {
	inner, ok := errors.AsType[*refusal.Refusal](cause)
	if !ok {
		return Refuse(c, reason, append(args, cause)...)
	}
	r := Refuse(c, reason, args...)
	r.Refusal.Cause = inner.Reason
	return r
}

// RefuseProposal returns the complete Result of a proposal that its session does not accept.
func (md *Metadata) RefuseProposal(c Code, reason refusal.Reason) Result {
	r := Refuse(c, reason)
	r.Index, r.At = md.Index, md.At
	md.explain(&r)
	return r
}

// explain sets the message of a new or a stored refusal. Below refusalVersion, the result gets the
// form that earlier releases produce and can decode.
func (md *Metadata) explain(r *Result) {
	switch {
	case r.Refusal == nil:
	case !md.Supports(refusalVersion):
		r.Message, r.Refusal = r.Refusal.LegacyText(), nil
	case r.Message == "":
		r.Message = r.Refusal.Error()
	}
}

// stored returns the form of an explained result that becomes part of the state.
func (r *Result) stored() Result {
	s := *r
	if s.Refusal != nil {
		s.Message = ""
	}
	return s
}
