// Package cli builds the command tree of grove and implements the client commands. Their names,
// flags, output and exit codes are those of Vault's CLI.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// wrongArgumentCount matches Cobra's errors that only count the arguments. They have no type of their own.
var wrongArgumentCount = regexp.MustCompile(`^(accepts|requires) [a-z0-9 ]+ arg\(s\), `)

// Run runs the command in args and returns the exit code: 0 for success, 1 for a local error, 2 for
// a failed API request.
func Run(ctx context.Context, args []string, env *process.Env) int {
	root := newRootFor(env, args)
	root.SetArgs(restoreSSHArguments(env, normalizeFlags(args), args))
	command, err := root.ExecuteContextC(ctx)
	if err == nil || errors.Is(err, client.ErrPrinted) {
		return 0
	}
	code := 1
	if exit, ok := errors.AsType[*process.ExitError](err); ok {
		code = exit.Code
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok && textfile.UnexpandedPath(file.Path) != "" {
		err = fmt.Errorf("%w; %s", err, textfile.UnexpandedPath(file.Path))
	}
	if text := err.Error(); text != "" {
		fmt.Fprintln(env.Stderr, output.EscapeControls(capitalized(text)))
	}
	if wrongArgumentCount.MatchString(err.Error()) {
		fmt.Fprintln(env.Stderr, "Usage:", command.UseLine())
	}
	failed, ok := errors.AsType[*sessionError](err)
	if !ok || err.Error() == "" {
		return code
	}
	// The namespace has a line of its own, so the message stays as scripts know it.
	if path := failed.session.client.Namespace(); path != "" {
		fmt.Fprintf(env.Stderr, "Namespace: %s/\n", output.SingleLine(path))
	}
	for _, line := range failed.session.remedies(shortPath(command), err) {
		fmt.Fprintln(env.Stderr, output.SingleLine(line))
	}
	return code
}

// capitalized upper-cases the first letter of an error message, unless the first word looks like
// the name of a file, option or field.
func capitalized(text string) string {
	word, _, _ := strings.Cut(text, " ")
	if strings.ContainsFunc(strings.TrimRight(word, ":,"), func(r rune) bool { return !unicode.IsLower(r) }) {
		return text
	}
	r, n := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(r)) + text[n:]
}

// NewRoot returns the tree of all commands.
func NewRoot(env *process.Env) *cobra.Command {
	root := newRootWith(env, topLevelCommands())
	addFormatCompletions(root)
	return root
}

// newRootFor returns the branch of the tree that args select, because the whole tree has thousands of flags.
// Help, completion and the suggestions for an unknown command get the whole tree.
func newRootFor(env *process.Env, args []string) *cobra.Command {
	if len(args) > 0 {
		if newCommand, ok := topLevelCommands()[args[0]]; ok {
			return newRootWith(env, commandTable{args[0]: newCommand})
		}
	}
	return NewRoot(env)
}

func newRootWith(env *process.Env, commands commandTable) *cobra.Command {
	root := &cobra.Command{
		Use: "grove", Short: "Clustered token store", Long: rootDescription, Version: env.Version,
		SilenceUsage: true, SilenceErrors: true,
	}
	if env.IsDropIn() { // scripts for earlier releases of Grove know the form "grove version N"
		root.SetVersionTemplate(versionLine(env))
	}
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	root.SetIn(env.Stdin)
	root.SetUsageFunc(printUsage)
	for _, newCommand := range commands {
		root.AddCommand(newCommand(env))
	}
	addHelpTexts(root, "")
	wrapIntegerFlags(root)
	guardSelectingFlags(root)
	return root
}

// commandTable holds the constructors of top-level commands by name.
type commandTable map[string]func(*process.Env) *cobra.Command

func topLevelCommands() commandTable {
	return commandTable{
		"access":      newAccessGroup,
		"agent":       newAgent,
		"audit":       newAuditGroup,
		"auth":        newAuthGroup,
		"bench":       newBench,
		"certificate": newCertificate,
		"customer":    newCustomer,
		"debug":       newDebug,
		"delete":      newDelete,
		"events":      newEvents,
		"identity":    newIdentity,
		"incident":    newIncident,
		"kv":          newKV,
		"lease":       newLeaseGroup,
		"list":        newList,
		"login":       newLogin,
		"man":         newMan,
		"mfa":         newMFA,
		"migrate":     newMigrate,
		"monitor":     newMonitor,
		"namespace":   newNamespace,
		"operator":    newOperatorGroup,
		"patch":       newPatch,
		"path-help":   newPathHelp,
		"pki":         newPKI,
		"plugin":      newPlugin,
		"policy":      newPolicyGroup,
		"print":       newPrintGroup,
		"proxy":       newProxy,
		"quota":       newQuota,
		"read":        newRead,
		"run":         newRun,
		"secrets":     newSecretsGroup,
		"server":      server.NewCommand,
		"ssh":         newSSH,
		"status":      newStatus,
		"token":       newTokenGroup,
		"top":         newTop,
		"transit":     newTransit,
		"undo":        newUndo,
		"unwrap":      newUnwrap,
		"validate":    server.NewValidateCommand,
		"version":     newVersion,
		"write":       newWrite,
	}
}

func newPrintGroup(env *process.Env) *cobra.Command {
	return group("print", "Print a setting of the command line", newPrintToken(env))
}

func newTokenGroup(env *process.Env) *cobra.Command {
	return group("token", "Create, find, renew, lock and revoke tokens",
		newTokenCreate(env),
		withOwnFlag(newTokenLookup(env)),
		withOwnFlag(newTokenList(env)),
		withOwnFlag(newTokenLock(env)),
		withOwnFlag(newTokenLocks(env)),
		withOwnFlag(newTokenUnlock(env)),
		newTokenRenew(env),
		newTokenRotate(env),
		newTokenReportLeak(env),
		withOwnFlag(newTokenRevoke(env)),
		newTokenCapabilities(env),
		newTokenWhy(env),
		newTokenUsage(env),
		newTokenImport(env),
		newTokenBudget(env),
		withOwnFlag(newTokenTree(env)))
}

func newPolicyGroup(env *process.Env) *cobra.Command {
	return group("policy", "Read and write policies",
		newPolicyList(env),
		newPolicyRead(env),
		newPolicyWrite(env),
		newPolicyDelete(env),
		newPolicyTest(env),
		newPolicyFmt(env), newPolicyUsage(env))
}

func newAuthGroup(env *process.Env) *cobra.Command {
	return group("auth", "List, enable, tune, move and disable login methods", mountCommands(env, authClass)...)
}

func newSecretsGroup(env *process.Env) *cobra.Command {
	return group("secrets", "List, enable, tune, move and disable secrets engines", mountCommands(env, secretClass)...)
}

func newAuditGroup(env *process.Env) *cobra.Command {
	return group("audit", "List, enable and disable audit devices, and search their files",
		newAuditList(env),
		newAuditWho(env),
		newAuditEnable(env),
		newAuditDisable(env))
}

func newLeaseGroup(env *process.Env) *cobra.Command {
	return group("lease", "Look up, renew and revoke leases",
		newLeaseLookup(env),
		newLeaseRenew(env),
		newLeaseRevoke(env))
}

func newOperatorGroup(env *process.Env) *cobra.Command {
	return group("operator", "Administer a cluster",
		newOperatorInit(env),
		newOperatorUnseal(env),
		newOperatorSeal(env),
		newOperatorKeyStatus(env),
		newOperatorRotate(env),
		newOperatorRotateKeys(env),
		newOperatorRekey(env),
		newOperatorGenerateRoot(env),
		newOperatorMembers(env),
		newOperatorStepDown(env),
		newOperatorTakeOver(env),
		newOperatorJoinToken(env),
		newOperatorRotateCA(env),
		newOperatorSealKey(env),
		newOperatorSealStatus(env),
		newOperatorArchive(env),
		newOperatorStandby(env),
		newOperatorRotateSealKey(env),
		newOperatorCheck(env),
		newOperatorDiagnose(env),
		newOperatorSlowRequests(env),
		newOperatorMemory(env),
		newOperatorUsage(env),
		newOperatorSwitch(env),
		newOperatorDelegation(env),
		group("raft", "Manage Raft peers, snapshots and autopilot",
			newRaftListPeers(env),
			newRaftJoin(env),
			newRaftRemovePeer(env),
			newRaftPromote(env),
			newRaftDemote(env),
			newRaftWritePeers(env),
			newRaftSetAside(env),
			newRaftSnapshot(env),
			newRaftAutopilot(env)))
}

// group returns a command that only holds subcommands.
func group(use, short string, sub ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, RunE: func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("unknown command %q for %q: see %s --help", args[0], c.CommandPath(), c.CommandPath())
		}
		return c.Help()
	}}
	c.AddCommand(sub...)
	return c
}

// normalizeFlags rewrites Vault's single-dash flags (-dev) to the form that Cobra parses (--dev).
// Short flags, "-", negative numbers and arguments after "--" are unchanged.
func normalizeFlags(args []string) []string {
	out := make([]string, 0, len(args))
	for i, a := range args {
		if a == "--" {
			return append(out, args[i:]...)
		}
		if len(a) > 2 && a[0] == '-' && unicode.IsLetter(rune(a[1])) && a[2] != '=' {
			a = "-" + a
		}
		out = append(out, a)
	}
	return out
}
