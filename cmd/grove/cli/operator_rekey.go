package cli

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
)

// rekeyFlags are the flags of `grove operator rekey` and `rotate-keys`.
type rekeyFlags struct {
	path                         string // of the routes, up to the name of the step
	split                        *keySplitFlags
	pgp                          *pgpFlag
	backup                       bool // any of Vault's flags for a stored copy of the new keys
	init, status, cancel, verify bool
	nonce, target                string
	remove, lostKeys, discard    bool // only of rekey
	ignoreArchive                ignoreArchiveFlag
}

func newRekeyCommand(
	env *process.Env, f *rekeyFlags, use, short string, run func(*session, []string) error,
) *cobra.Command {
	c := clientCommand(env, use, short, cobra.MaximumNArgs(1), func(s *session, args []string) error {
		if f.backup {
			return errors.New("-backup, -backup-retrieve and -backup-delete are not supported, because Grove stores " +
				"no copy of the new keys: use -init -verify, which keeps the present keys until the new ones have arrived")
		}
		s.allowReadBack()
		return run(s, args)
	})
	f.split = addKeySplitFlags(c, "key", "unseal keys", "n", "t")
	f.pgp = addPGPKeysFlag(c, "pgp-keys", "new keys")
	f.ignoreArchive.register(c)
	fl := c.Flags()
	for _, name := range []string{"backup", "backup-retrieve", "backup-delete"} {
		fl.BoolVar(&f.backup, name, false, "refused, because Grove stores no copy of the new keys; use -verify")
	}
	fl.BoolVar(&f.init, "init", false, "start an attempt that the holders of the present keys complete")
	fl.BoolVar(&f.status, "status", false, "only show the attempt")
	fl.BoolVar(&f.cancel, "cancel", false, "cancel the attempt; with -verify, only restart its verification")
	fl.BoolVar(&f.verify, "verify", false,
		"with -init, keep the present keys until the new ones are sent back; otherwise, act on that verification")
	fl.StringVar(&f.nonce, "nonce", "", "the nonce of the attempt or verification that KEY is for")
	fl.StringVar(&f.target, "target", "barrier", "barrier or recovery; both name the one set of keys of a cluster")
	return c
}

func newOperatorRekey(env *process.Env) *cobra.Command {
	f := &rekeyFlags{path: "sys/rekey/"}
	c := newRekeyCommand(env, f, "rekey [KEY]", "Create or replace the unseal keys", f.runRekey)
	c.Long = "Replace the unseal keys as in Vault: -init starts an attempt, and each holder of a " +
		"present key then runs the command with it and -nonce. The last one gets the new keys. " +
		"Without KEY, the command asks for the key; - reads it from standard input, and @file from a file.\n\n" +
		"Without an attempt, a token with sudo creates new keys in one step. They only admit nodes, unless it is a " +
		"root token. If the keys are the seal, that step needs a root token and -lost-keys. " +
		"Keep earlier keys as long as the snapshots of their time, which the new keys do not open."
	c.Flags().BoolVar(&f.remove, "remove", false, "end the present keys without creating new ones")
	c.Flags().BoolVar(&f.lostKeys, "lost-keys", false,
		"replace keys that are the seal in one step, with a root token instead of the present keys")
	c.Flags().BoolVar(&f.discard, "discard-unfinished", false,
		"in one step, also end the keys of an interrupted rekey, because nobody has received them")
	return c
}

func newOperatorRotateKeys(env *process.Env) *cobra.Command {
	f := &rekeyFlags{path: "sys/rotate/root/"}
	c := newRekeyCommand(env, f, "rotate-keys [KEY]", "Replace the unseal keys, with a token and the present keys",
		f.runStep)
	c.Long = "Run the steps of `grove operator rekey -init` on OpenBao's routes, which need a token as well as the " +
		"present keys."
	return c
}

// runRekey serves a step of an attempt, or else replaces the keys in one step.
func (f *rekeyFlags) runRekey(s *session, args []string) error {
	isStep := f.init || f.status || f.cancel || f.verify || f.nonce != "" || len(args) > 0
	hasShares, hasThreshold := f.split.given()
	switch {
	case isStep && (f.remove || f.lostKeys || f.discard):
		return errors.New("-remove, -lost-keys and -discard-unfinished act in one step: " +
			"omit KEY and the flags of an attempt")
	case f.remove && f.pgp.given():
		return errors.New("-remove creates no keys: omit -pgp-keys")
	case f.remove:
		return f.removeKeys(s)
	case isStep, !f.lostKeys && !hasShares && !hasThreshold && !f.pgp.given() && f.joinsAttempt(s):
		return f.runStep(s, args)
	}
	return f.replaceAtOnce(s)
}

// joinsAttempt reports whether the command without a key is meant for the present attempt. Anyone can
// start one, so that needs Vault's flag -target, or keys that are the seal. Otherwise a stranger could
// divert the rekey in one step.
func (f *rekeyFlags) joinsAttempt(s *session) bool {
	if !s.flags.Changed("target") {
		node, err := s.get("reading the seal", "sys/grove/cluster")
		if err != nil || node.Fields["seal"] != fsm.ShamirSeal {
			return false
		}
	}
	a, err := s.get("reading the rekey", f.path+"init")
	return err == nil && a.Fields["started"] == true
}

func (f *rekeyFlags) runStep(s *session, args []string) error {
	attempt := f.path + "init"
	if f.verify && !f.init {
		attempt = f.path + "verify"
	}
	switch {
	case s.print.Field != "" && !f.init && !f.status:
		return errors.New("-field could discard the new keys, which are shown only once: use -format=json")
	case f.target != "barrier" && f.target != "recovery":
		return fmt.Errorf("-target=%s: want barrier or recovery", f.target)
	case f.init && bool(f.ignoreArchive):
		return errors.New("-ignore-archive belongs to the step with the last key, not to -init")
	case !f.init && f.pgp.given():
		return errors.New("-pgp-keys belongs to -init, and cannot change an attempt: -status shows its PGP keys")
	case f.init:
		shares, threshold := f.split.values()
		body := map[string]any{"secret_shares": shares, "secret_threshold": threshold, "require_verification": f.verify}
		if err := f.pgp.addTo(body); err != nil {
			return err
		}
		return s.printRekey(s.put("starting a rekey", attempt, body))
	case f.status:
		return s.printRekey(s.get("reading the rekey", attempt))
	case f.cancel:
		_, err := s.delete("canceling the rekey", attempt, nil)
		if err != nil {
			return err
		}
		if f.verify {
			return s.printLine("Success! Canceled rekey verification (if it was started)")
		}
		return s.printLine("Success! Canceled rekeying (if it was started)")
	}
	key, nonce, err := s.readAttemptKey(attempt, f.nonce, args)
	if err != nil {
		return err
	}
	if !f.verify {
		attempt = f.path + "update"
	}
	return s.printRekey(s.put("rekeying", attempt, f.ignoreArchive.addTo(map[string]any{"key": key, "nonce": nonce})))
}

// readAttemptKey returns the key for the attempt at path, and its nonce. A person at the prompt is
// shown the nonce. A script must name it, so that it cannot serve the attempt of a stranger.
func (s *session) readAttemptKey(path, nonce string, args []string) (key, forNonce string, err error) {
	if nonce == "" && len(args) > 0 {
		return "", "", errors.New("-nonce is needed: use the nonce that -init printed")
	}
	if nonce == "" {
		a, err := s.get("reading the attempt", path)
		if err != nil {
			return "", "", err
		}
		fields := attemptFields(a)
		if nonce, _ = fields["nonce"].(string); nonce == "" {
			return "", "", errors.New("no attempt is in progress: start one with -init")
		}
		fmt.Fprintln(s.env.Stderr, "Operation nonce:", nonce)
		if shares, isRekey := fields["n"]; isRekey {
			fmt.Fprintf(s.env.Stderr, "New shares: %v\nNew threshold: %v\n", shares, fields["t"])
		}
		for _, row := range pgpRows(fields) {
			fmt.Fprintf(s.env.Stderr, "%s: %v\n", row.Key, row.Value)
		}
	}
	key, err = s.readUnsealKey(args)
	return key, nonce, err
}

// attemptFields returns the fields of a response with or without the envelope.
func attemptFields(a *client.Response) map[string]any {
	if data, ok := a.Fields["data"].(map[string]any); ok {
		return data
	}
	return a.Fields
}

// printRekey prints the response to a step, or returns err if it is not nil.
func (s *session) printRekey(a *client.Response, err error) error {
	if err != nil {
		return err
	}
	fields := attemptFields(a)
	keys, _ := fields["keys_base64"].([]any)
	switch {
	case !s.print.ForHumans() || fields["complete"] != true:
		return s.print.Object(fields, rekeyRows(fields))
	case len(keys) == 0:
		return s.printLine("Rekey verification successful. The new keys are active, and the old ones have ended.")
	}
	var b strings.Builder
	fingerprints, _ := fields["pgp_fingerprints"].([]any)
	for i, key := range keys {
		if i < len(fingerprints) { // scripts look for Vault's words
			fmt.Fprintf(&b, "Key %d fingerprint: %v; value: %v\n", i+1, fingerprints[i], key)
		} else {
			fmt.Fprintf(&b, "Key %d: %v\n", i+1, key)
		}
	}
	if len(fingerprints) > 0 {
		fmt.Fprintf(&b, "\n%s\n", pgpNote)
	}
	fmt.Fprintf(&b, "\nOperation nonce: %v\n\nThe keys are shown only this once. Keep the old ones for older "+
		"snapshots.", fields["nonce"])
	if fields["verification_required"] == true {
		fmt.Fprintf(&b, "\n\nThe old keys stay active until you have sent enough new ones with "+
			"-verify.\nVerification nonce: %v", fields["verification_nonce"])
	}
	return s.printLine("%s", b.String())
}

func rekeyRows(fields map[string]any) []output.Row {
	rows := []output.Row{{Key: "Nonce", Value: fields["nonce"]}, {Key: "Started", Value: fields["started"]}}
	progress := output.Row{Key: "Verification Progress", Value: fmt.Sprintf("%v/%v", fields["progress"], fields["t"])}
	if required, ok := fields["required"]; ok {
		progress = output.Row{Key: "Rekey Progress", Value: fmt.Sprintf("%v/%v", fields["progress"], required)}
	}
	if fields["started"] == true {
		rows = append(rows, progress, output.Row{Key: "New Shares", Value: fields["n"]},
			output.Row{Key: "New Threshold", Value: fields["t"]})
	}
	for _, c := range []column{
		{"Verification Required", "verification_required"}, {"Verification Nonce", "verification_nonce"},
	} {
		if value, ok := fields[c.key]; ok {
			rows = append(rows, output.Row{Key: c.head, Value: value})
		}
	}
	return append(rows, pgpRows(fields)...)
}

func (f *rekeyFlags) replaceAtOnce(s *session) error {
	shares, threshold := f.split.values()
	body := map[string]any{"secret_shares": shares, "secret_threshold": threshold}
	discards := !slices.Contains([]string{"", "keys", "keys_base64"}, s.print.Field)
	if f.lostKeys { // without it, the server does not replace keys that are the seal
		if discards {
			return fmt.Errorf("-field=%s would discard the new keys, which are shown only once: "+
				"want keys or keys_base64", s.print.Field)
		}
		body["lost_keys"] = true
	}
	if f.discard {
		body["discard_unfinished"] = true
	}
	if err := f.pgp.addTo(body); err != nil {
		return err
	}
	a, err := s.put("replacing the unseal keys", "sys/grove/unseal-keys", f.ignoreArchive.addTo(body))
	if err != nil {
		return err
	}
	defer s.awaitNewKeys()
	if discards {
		fmt.Fprintln(s.env.Stderr, "WARNING! -field has discarded the new keys. Rekey again to get keys that you hold.")
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	keys, _ := a.Data()["keys_base64"].([]any)
	notes := explainKeys(threshold, a.Data()["sealed_by_keys"] == true)
	if f.pgp.given() {
		notes += "\n\n" + pgpNote
	}
	return s.printLine("%s\n%s", listKeys("Unseal", keys), notes)
}

// awaitNewKeys lets the next command rely on the new keys. A node activates them after its response, and
// delays its status until then. The keys are printed already, so a failure is not an error.
func (s *session) awaitNewKeys() {
	_, _ = s.client.Preparatory().Call(s.ctx, http.MethodGet, "sys/seal-status", nil, nil)
}

func (f *rekeyFlags) removeKeys(s *session) error {
	_, err := s.delete("removing the unseal keys", "sys/grove/unseal-keys", f.ignoreArchive.query())
	if err != nil {
		return err
	}
	return s.printLine("Success! The cluster has no unseal keys.")
}
