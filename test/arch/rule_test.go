package arch

import (
	"strings"
	"testing"
)

// rule is a rule for a single Go file. check returns the violations.
type rule struct {
	name  string
	check func(f *file) []string
	bad   []snippet // each must be reported
	good  []snippet // none must be
}

// snippet is a made-up file: a path, and source without its package clause.
type snippet struct{ path, source string }

var rules = []rule{
	importRule, familyRule, libraryRule,
	coreImportRule, coreCallRule, unicodeRule, coreSyntaxRule, registrationRule, numberRule, versionRule,
	exportedRule, todoRule, silencerRule, sleepRule, raftClockRule, realTimeRule, outsideRule,
	ownBoundsRule, engineNameRule, aclRule, gateRule, stageRule, scopeRule, bracketRule,
}

func TestRules(t *testing.T) {
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			for _, f := range load(t) {
				for _, finding := range r.check(f) {
					t.Error(finding)
				}
			}
		})
	}
}

// TestRulesCanFail runs every rule on its good and bad snippets.
func TestRulesCanFail(t *testing.T) {
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			if len(r.bad) == 0 || len(r.good) == 0 {
				t.Fatal("a rule needs snippets that break it and snippets that keep it")
			}
			for _, s := range r.bad {
				if len(r.check(s.file(t))) == 0 {
					t.Errorf("%s: not reported:\n%s", s.path, s.source)
				}
			}
			for _, s := range r.good {
				if found := r.check(s.file(t)); len(found) > 0 {
					t.Errorf("%s: reported %s:\n%s", s.path, strings.Join(found, "; "), s.source)
				}
			}
		})
	}
}

func (s snippet) file(t *testing.T) *file {
	t.Helper()
	f, err := parse(s.path, []byte("package p\n\n"+s.source+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	return f
}
