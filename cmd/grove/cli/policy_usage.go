package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/policyusage"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// policyUsageReport is the result of `grove policy usage`. Usage is nil without audit files.
type policyUsageReport struct {
	Policy  string             `json:"policy"`
	Holders wire.PolicyHolders `json:"holders"`
	*policyusage.Usage
}

func newPolicyUsage(env *process.Env) *cobra.Command {
	var draftFile string
	c := clientCommand(env, "usage NAME [FILE…]", "Show who has a policy, and which rules audit files show in use",
		cobra.MinimumNArgs(1), func(s *session, args []string) (err error) {
			q, files := policyusage.Query{Name: policyName(args[0]), Now: time.Now(), Read: s.readInto}, args[1:]
			switch hasDraft := s.flags.Changed("draft"); {
			case q.Name == "":
				return errors.New("the name of the policy is empty")
			case q.Name == policy.Root && len(files) > 0:
				return errors.New("the policy root has no rules: leave out the files to see its holders")
			case hasDraft && len(files) == 0:
				return errors.New("-draft needs audit files, whose requests it is tested with")
			case hasDraft:
				if q.Draft, err = readDraftPolicy(q.Name, draftFile); err != nil {
					return err
				}
			}
			r, err := buildPolicyUsage(s, q, files)
			if err != nil {
				return err
			}
			return cmp.Or(r.print(s), r.draftError())
		})
	c.Flags().StringVar(&draftFile, "draft", "", "file with a new text for the policy: list the requests that it would refuse")
	return c
}

func readDraftPolicy(name, file string) (*policy.Policy, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("reading the draft: %w", err)
	}
	p, err := acl.ParseDraft(name, text)
	if err != nil {
		return nil, fmt.Errorf("parsing the draft %s: %w", file, err)
	}
	return &p, nil
}

func buildPolicyUsage(s *session, q policyusage.Query, names []string) (*policyUsageReport, error) {
	r := &policyUsageReport{Policy: q.Name}
	if found, err := s.readInto(policyPath+q.Name, new(struct{})); err != nil || !found && q.Name != policy.Root {
		return nil, cmp.Or(err, error(process.Exit(2, fmt.Errorf("no policy named: %s", q.Name))))
	}
	if found, err := s.readInto("sys/grove/policy-holders/"+q.Name, &r.Holders); err != nil || !found {
		return nil, cmp.Or(err, errors.New("this node cannot list the holders of a policy: upgrade it"))
	}
	if r.Holders.Incomplete {
		s.warn("Warning: there are too many tokens, entities or roles to check all of them")
	}
	if len(names) == 0 {
		return r, nil
	}
	inRoot := *s
	inRoot.client = s.client.InNamespace("")
	var err error
	if q.Namespace, err = findAuditedNamespace(s); err != nil {
		return nil, err
	}
	nodes, warnings := inRoot.memberIDs()
	q.Nodes = nodes
	return r, s.withAuditFiles(names, func(files *auditlog.Files) (err error) {
		if r.Usage, err = policyusage.Analyze(s.ctx, files, q); err == nil {
			r.Warnings = append(r.Warnings, warnings...)
		}
		return err
	})
}

// findAuditedNamespace returns the namespace of the session as audit records name it. Only its parent knows the ID.
func findAuditedNamespace(s *session) (n audit.Namespace, err error) {
	own := strings.Trim(s.client.Namespace(), "/")
	if own == "" {
		return n, nil
	}
	parent, name := path.Split(own)
	above := *s
	above.client = s.client.InNamespace(strings.TrimSuffix(parent, "/"))
	if found, err := above.readInto(namespacesPath+"/"+name, &n); err != nil || !found {
		return n, cmp.Or(err, fmt.Errorf("no namespace named: %s", own))
	}
	n.Path = own + "/"
	return n, nil
}

func (r *policyUsageReport) draftError() error {
	switch {
	case r.Usage == nil || r.Draft == nil:
	case r.Draft.Refused+r.Draft.Uncertain > 0:
		return process.Exit(2, fmt.Errorf("the draft would refuse %d of the recorded requests, and might refuse %d",
			r.Draft.Refused, r.Draft.Uncertain))
	case r.Inconclusive:
		return process.Exit(2, errors.New("the files cannot test the draft: want undamaged files of every node "+
			"without missing records, and at least one request of a holder"))
	}
	return nil
}

func (r *policyUsageReport) print(s *session) error {
	if r.Usage != nil {
		defer s.warnAboutFiles(r.Warnings)
	}
	if !s.print.ForHumans() {
		return s.printValue(r)
	}
	err := errors.Join(s.printLine("Policy: %s", r.Policy), writeTitledTables(s.env.Stdout, r.holderTable()))
	if r.Usage == nil {
		return errors.Join(err, s.printLine("\nName audit files to see which rules were used."))
	}
	err = errors.Join(err, s.printLine("\nRequests of holders: %d%s", r.Requests, auditPeriod(r.Period)),
		writeTitledTables(s.env.Stdout, r.ruleTable(), gapTable(r.Gaps)))
	if r.Draft != nil {
		return errors.Join(err, writeTitledTables(s.env.Stdout, r.refusalTable()))
	}
	return errors.Join(err, s.printLine("\nA narrower policy:\n\n%s", strings.TrimSpace(r.Narrower)))
}

func (r *policyUsageReport) holderTable() *titledTable {
	const shownNames = 8
	t, h := newTitledTable("Holders", "Kind,Count,Names"), &r.Holders
	add := func(kind string, list wire.CountedNames) {
		names := strings.Join(list.Shown()[:min(len(list.Names), shownNames)], ", ")
		if len(list.Names) > shownNames {
			names += ", …"
		}
		if list.Count > 0 {
			t.add(kind, strconv.FormatUint(list.Count, 10), names)
		}
	}
	add("tokens", wire.CountedNames{Count: h.Tokens})
	add("tokens, through entities and groups", wire.CountedNames{Count: h.IdentityTokens})
	add("groups", h.Groups)
	add("entities", h.Entities)
	add("entities, through groups", h.Members)
	add("roles and users", h.Roles)
	return t
}

func (r *policyUsageReport) ruleTable() *titledTable {
	t := newTitledTable("Rules", "Path,Used,Unused,Requests,Last")
	for _, rule := range r.Rules {
		t.add(rule.Path, strings.Join(rule.Used, ", "), strings.Join(rule.Unused, ", "), strconv.Itoa(rule.Requests),
			auditTime(rule.Last))
	}
	return t
}

func (r *policyUsageReport) refusalTable() *titledTable {
	t := newTitledTable("Requests that the draft would refuse", "Request,Count,Last,Caller,Reason")
	for _, f := range r.Draft.Refusals {
		if !f.Certain {
			f.Reason = "perhaps: " + f.Reason
		}
		t.add(f.Operation+" "+f.Path, strconv.Itoa(f.Requests), auditTime(f.Last), f.Caller, f.Reason)
	}
	return t
}
