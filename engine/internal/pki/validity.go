package pki

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
)

// defaultBackdating allows for clocks that are slow.
const defaultBackdating = 30 * time.Second

var (
	notBeforeBounds = []string{"permit", "duration", "forbid"}
	notAfterBounds  = []string{"permit", "ttl-limited", "forbid"} // or a time
	validityFields  = engine.Fields{"ttl": engine.Seconds, "not_after": engine.Text, "not_before": engine.Text}
)

// validityRules are the fields of a role that decide when its certificates are valid.
type validityRules struct {
	TTL            time.Duration `json:"ttl"`
	MaxTTL         time.Duration `json:"max_ttl"`
	Backdating     time.Duration `json:"not_before_duration"`
	NotBefore      string        `json:"not_before"`
	NotAfter       string        `json:"not_after"`
	NotBeforeBound string        `json:"not_before_bound"`
	NotAfterBound  string        `json:"not_after_bound"`
}

func (v *validityRules) check() error {
	if v.MaxTTL > 0 && v.TTL > v.MaxTTL {
		return engine.Invalid("ttl (%s) must not be longer than max_ttl (%s)", v.TTL, v.MaxTTL)
	}
	v.NotBeforeBound, v.NotAfterBound = cmp.Or(v.NotBeforeBound, "permit"), cmp.Or(v.NotAfterBound, "permit")
	_, beforeErr := parseTime("not_before", v.NotBefore)
	_, afterErr := parseTime("not_after", v.NotAfter)
	_, boundErr := v.latestEnd()
	return cmp.Or(beforeErr, afterErr, boundErr, checkChoice("not_before_bound", v.NotBeforeBound, notBeforeBounds...))
}

// latestEnd returns the time in not_after_bound, or the zero time.
func (v *validityRules) latestEnd() (time.Time, error) {
	if slices.Contains(notAfterBounds, v.NotAfterBound) {
		return time.Time{}, nil
	}
	return parseTime("not_after_bound, unless it is permit, ttl-limited or forbid,", v.NotAfterBound)
}

// setValidity sets the dates of a draft, whose issuer is nil for a root.
func (d *draft) setValidity(rq *engine.Request, v *validityRules) (err error) {
	now := rq.RealNow().Truncate(time.Second)
	if d.NotBefore, err = v.start(rq, now); err != nil {
		return err
	}
	if d.NotAfter, err = d.end(rq, v, now); err != nil {
		return err
	}
	if err := d.fitIntoIssuer(); err != nil {
		return err
	}
	latest, err := v.latestEnd()
	switch {
	case !latest.IsZero() && d.NotAfter.After(latest):
		return engine.Invalid("the certificate would end after %s, the not_after_bound of the role", v.NotAfterBound)
	case !d.NotAfter.After(now) || !d.NotAfter.After(d.NotBefore):
		return engine.Invalid("the certificate would end at %s, which is past or before its start",
			d.NotAfter.Format(time.RFC3339))
	}
	return err
}

func (v *validityRules) start(rq *engine.Request, now time.Time) (time.Time, error) {
	usual := now.Add(-cmp.Or(v.Backdating, defaultBackdating))
	t, err := parseTime("not_before", cmp.Or(v.NotBefore, rq.Text("not_before")))
	switch {
	case err != nil || v.NotBefore != "":
		return t, err
	case t.IsZero():
		return usual, nil
	case v.NotBeforeBound == "forbid", v.NotBeforeBound == "duration" && t.Before(usual):
		return t, engine.Invalid("the not_before_bound of the role is %s, which refuses this not_before", v.NotBeforeBound)
	}
	return t, nil
}

func (d *draft) end(rq *engine.Request, v *validityRules, now time.Time) (time.Time, error) {
	longest := cmp.Or(v.MaxTTL, rq.Mount.MaxTTL)
	ttl := cmp.Or(rq.Seconds("ttl"), v.TTL, min(rq.Mount.DefaultTTL, longest))
	t, err := parseTime("not_after", cmp.Or(v.NotAfter, rq.Text("not_after")))
	switch {
	case err != nil:
		return t, err
	case t.IsZero() && ttl > longest:
		d.warn("TTL %q is longer than the permitted maximum %q, which is used instead.", ttl, longest)
		return now.Add(longest), nil
	case t.IsZero():
		return now.Add(ttl), nil
	case rq.Seconds("ttl") > 0:
		return t, engine.Invalid("ttl cannot be combined with a not_after of the request or the role")
	case v.NotAfter != "" || d.IsCA:
		return t, nil
	case v.NotAfterBound == "forbid":
		return t, engine.Invalid("the role does not allow not_after: use ttl")
	case v.NotAfterBound == "ttl-limited" && t.After(now.Add(min(longest, ttl))):
		return t, engine.Invalid("not_after may be at most %s from now", min(longest, ttl))
	case t.After(now.Add(longest)):
		d.warn("not_after is beyond the permitted maximum TTL %q, which is used instead.", longest)
		return now.Add(longest), nil
	}
	return t, nil
}

// fitIntoIssuer applies leaf_not_after_behavior. Under "err", the certificate of a CA is shortened.
func (d *draft) fitIntoIssuer() error {
	if d.issuer == nil || !d.NotAfter.After(d.issuer.cert.NotAfter) {
		return nil
	}
	end := d.issuer.cert.NotAfter
	switch behavior := d.issuer.NotAfterBehavior; {
	case behavior == "permit":
	case behavior == "truncate", behavior == "err" && d.IsCA && !d.strictEnd:
		d.NotAfter = end
		d.warn("The certificate ends with its issuer, at %s.", end.Format(time.RFC3339))
	default:
		return engine.Invalid("the certificate would end at %s, which is beyond the expiration of the CA certificate "+
			"at %s: ask for a shorter ttl, or rotate the issuer", d.NotAfter.Format(time.RFC3339), end.Format(time.RFC3339))
	}
	return nil
}

func (d *draft) warn(format string, args ...any) {
	d.warnings = append(d.warnings, fmt.Sprintf(format, args...))
}
