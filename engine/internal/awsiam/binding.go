package awsiam

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// binding selects the principals of a role.
type binding struct {
	ARNs     []string `json:"bound_iam_principal_arn"`
	Resolves bool     `json:"resolve_aws_unique_ids"`
	// IDs has the unique ID for each of exactARNs, if the role Resolves them.
	IDs []string `json:"bound_iam_principal_id,omitempty"`
}

func isWildcard(arn string) bool { return strings.HasSuffix(arn, "*") }

func (b *binding) exactARNs() []string { return slices.DeleteFunc(slices.Clone(b.ARNs), isWildcard) }

// admits reports whether a caller may use the role. It may set the caller's fullARN.
func (m *method) admits(ctx context.Context, rq *engine.Request, b *binding, who *caller) (bool, error) {
	if b.namesExactly(who) {
		return true, nil
	}
	for _, arn := range b.ARNs {
		// IAM is asked only about the callers whose account and kind the wildcard covers.
		prefix, own := strings.TrimSuffix(arn, "*"), who.arnPrefix()
		if !isWildcard(arn) || !strings.HasPrefix(prefix, own) && !strings.HasPrefix(own, prefix) {
			continue
		}
		if who.fullARN == "" {
			var err error
			if who.fullARN, err = m.fullARN(ctx, rq, who); err != nil {
				return false, err
			}
		}
		if strings.HasPrefix(who.fullARN, prefix) {
			return true, nil
		}
	}
	return false, nil
}

// namesExactly reports whether an ARN without a wildcard stands for the caller.
func (b *binding) namesExactly(who *caller) bool {
	if !b.Resolves {
		return slices.Contains(b.ARNs, who.canonicalARN())
	}
	for i, arn := range b.exactARNs() {
		if b.IDs[i] == who.uniqueID && strings.HasPrefix(arn, who.arnPrefix()) {
			return true
		}
	}
	return false
}

// updateBinding applies the fields that select principals.
func (b *binding) updateBinding(v engine.Values) error {
	resolved := b.Resolves
	engine.Set(v, "bound_iam_principal_arn", &b.ARNs)
	engine.Set(v, "resolve_aws_unique_ids", &b.Resolves)
	switch {
	case resolved && !b.Resolves:
		return engine.Invalid("changing resolve_aws_unique_ids from true to false is not allowed")
	case len(b.ARNs) == 0:
		return engine.Invalid("at least one bound parameter should be specified on the role: set bound_iam_principal_arn")
	}
	for _, arn := range b.ARNs {
		if isWildcard(arn) && !strings.HasPrefix(arn, "arn:") {
			return engine.Invalid("bound_iam_principal_arn %.200q: a wildcard starts with arn: and ends with *", arn)
		}
	}
	return nil
}

func (b *binding) importIDs(ids []string) error {
	want := 0
	if b.Resolves {
		want = len(b.exactARNs())
	}
	if len(ids) != want || slices.ContainsFunc(ids, func(id string) bool { return !uniqueID.MatchString(id) }) {
		return engine.Invalid("bound_iam_principal_id: want %d unique IDs, one for each ARN that the role resolves", want)
	}
	b.IDs = ids
	return nil
}

func (m *method) resolveIDs(ctx context.Context, rq *engine.Request, b *binding) error {
	b.IDs = nil
	for _, arn := range b.exactARNs() {
		id, err := m.resolveID(ctx, rq, arn)
		if known, ok := errors.AsType[*fsm.Error](err); ok {
			return fsm.Errorf(known.Code, "unable to resolve ARN %.200q to its unique ID: %s", arn, known.Message)
		} else if err != nil {
			return err
		}
		b.IDs = append(b.IDs, id)
	}
	return nil
}

func (m *method) resolveID(ctx context.Context, rq *engine.Request, arn string) (string, error) {
	p, err := parseARN(arn)
	if err != nil || !strings.HasPrefix(arn, p.arnPrefix()) {
		return "", engine.Invalid("want the ARN of an IAM role or user, such as arn:aws:iam::111122223333:role/web")
	}
	a, err := newAccess(rq, p)
	if err != nil {
		return "", err
	}
	found, err := m.lookUp(ctx, a, p)
	return found.uniqueID(), err
}

// advice names the first ARN that Vault accepts too, and that can match no caller.
func (b *binding) advice() []string {
	for _, arn := range b.ARNs {
		p, err := parseARN(arn)
		switch {
		case strings.Contains(strings.TrimSuffix(arn, "*"), "*"):
			return []string{fmt.Sprintf("%.200q admits nobody: only a final * is a wildcard", arn)}
		case strings.Contains(arn, ":sts:") || strings.Contains(arn, ":assumed-role/"):
			return []string{fmt.Sprintf("%.200q admits nobody: Grove compares it with the ARN of the IAM role, "+
				"such as arn:aws:iam::111122223333:role/web, and not with that of a session", arn)}
		case !b.Resolves && !isWildcard(arn) && (err != nil || arn != p.canonicalARN()):
			return []string{fmt.Sprintf("%.200q admits nobody: without resolve_aws_unique_ids, "+
				"write the ARN of an IAM role or user without its path", arn)}
		}
	}
	return nil
}
