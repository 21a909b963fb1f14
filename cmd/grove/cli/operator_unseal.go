package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Vault's default number of keys, and how many of them admit a node.
const defaultKeyShares, defaultKeyThreshold = 5, 3

// keySplitFlags are the flags PREFIX-shares and PREFIX-threshold of a command.
type keySplitFlags struct {
	command           *cobra.Command
	prefix            string
	shares, threshold int
}

// addKeySplitFlags adds the two flags, with shorthands if those are not empty.
func addKeySplitFlags(c *cobra.Command, prefix, noun, sharesShorthand, thresholdShorthand string) *keySplitFlags {
	f := &keySplitFlags{command: c, prefix: prefix}
	c.Flags().IntVarP(&f.shares, prefix+"-shares", sharesShorthand, defaultKeyShares, "number of "+noun)
	c.Flags().IntVarP(&f.threshold, prefix+"-threshold", thresholdShorthand, defaultKeyThreshold, "number of "+noun+" that admit a node")
	return f
}

func (f *keySplitFlags) given() (shares, threshold bool) {
	return f.command.Flags().Changed(f.prefix + "-shares"), f.command.Flags().Changed(f.prefix + "-threshold")
}

// values returns both numbers. A default gives way to the other flag, so that either works alone.
func (f *keySplitFlags) values() (shares, threshold int) {
	switch hasShares, hasThreshold := f.given(); {
	case !hasThreshold:
		return f.shares, min(f.threshold, f.shares)
	case !hasShares:
		return max(f.shares, f.threshold), f.threshold
	}
	return f.shares, f.threshold
}

// formatKeys returns one line for each key as Vault prints it, and what the keys are for.
func formatKeys(kind string, keys []any, threshold int) string {
	var b strings.Builder
	for i, key := range keys {
		fmt.Fprintf(&b, "%s Key %d: %v\n", kind, i+1, key)
	}
	fmt.Fprintf(&b, "\nAny %d of these keys admit a node to the cluster, with `grove operator unseal`. They do not\n"+
		"encrypt the disk, and a node needs none to restart. They are shown only this once.", threshold)
	return b.String()
}

func newOperatorUnseal(env *process.Env) *cobra.Command {
	var reset bool
	c := clientCommand(env, "unseal [KEY]", "Give an unseal key to a node that waits to join", cobra.MaximumNArgs(1), func(s *session, args []string) error {
		body := map[string]any{"reset": true}
		if !reset {
			key, err := s.readUnsealKey(args)
			if err != nil {
				return err
			}
			body = map[string]any{"key": key}
		}
		if _, err := s.put("unsealing", "sys/unseal", body); err != nil {
			return err
		}
		whole, rows, err := s.status()
		if err != nil {
			return err
		}
		return s.print.Object(whole, rows)
	})
	c.Long = "Give one unseal key to a node that has found its cluster through retry_join or `grove operator raft join`. The node joins when it has enough keys. " +
		"On a member, the command succeeds and changes nothing. Without KEY, it asks for the key; - reads it from standard input, and @file from a file."
	c.Flags().BoolVar(&reset, "reset", false, "discard the keys that the node has received")
	c.Flags().Bool("migrate", false, "ignored, accepted for Vault compatibility; a restart migrates a seal")
	return c
}

func (s *session) readUnsealKey(args []string) (string, error) {
	if len(args) == 1 {
		key, err := s.expand(args[0])
		if err != nil {
			return "", fmt.Errorf("reading the key: %w", withoutPath(err))
		}
		return strings.TrimSpace(key), nil
	}
	if s.nonInteractive {
		return "", errors.New("KEY is needed: -non-interactive disables the prompt")
	}
	fmt.Fprint(s.env.Stderr, "Unseal Key (will be hidden): ")
	key, err := s.readSecret()
	if err != nil {
		return "", fmt.Errorf("reading the key: %w", err)
	}
	return strings.TrimSpace(key), nil
}

func newOperatorRekey(env *process.Env) *cobra.Command {
	var split *keySplitFlags
	var remove bool
	c := clientCommand(env, "rekey", "Create or replace the unseal keys, which admit nodes", cobra.NoArgs, func(s *session, _ []string) error {
		if remove {
			return s.removeUnsealKeys()
		}
		return s.replaceUnsealKeys(split.values())
	})
	c.Long = "Create new unseal keys in one step, and print them. Earlier keys stop admitting nodes, and members are not affected. " +
		"Unlike in Vault, the command needs a token with sudo instead of the earlier keys."
	split = addKeySplitFlags(c, "key", "unseal keys", "n", "t")
	c.Flags().BoolVar(&remove, "remove", false, "end the present keys without creating new ones")
	return c
}

func (s *session) replaceUnsealKeys(shares, threshold int) error {
	a, err := s.put("replacing the unseal keys", "sys/grove/unseal-keys", map[string]any{"secret_shares": shares, "secret_threshold": threshold})
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	keys, _ := a.Data()["keys_base64"].([]any)
	return s.printLine("%s", formatKeys("Unseal", keys, threshold))
}

func (s *session) removeUnsealKeys() error {
	if _, err := s.do(request{action: "removing the unseal keys", method: http.MethodDelete, path: "sys/grove/unseal-keys"}); err != nil {
		return err
	}
	return s.printLine("Success! The cluster has no unseal keys.")
}
