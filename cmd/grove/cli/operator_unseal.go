package cli

import (
	"errors"
	"fmt"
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
	c.Flags().IntVarP(&f.threshold, prefix+"-threshold", thresholdShorthand, defaultKeyThreshold,
		"number of "+noun+" that are needed")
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

// listKeys returns a numbered line for each key.
func listKeys(kind string, keys []any) string {
	var b strings.Builder
	for i, key := range keys {
		fmt.Fprintf(&b, "%s Key %d: %v\n", kind, i+1, key)
	}
	return b.String()
}

// explainKeys says what new keys are good for.
func explainKeys(threshold int, sealing bool) string {
	if sealing {
		return fmt.Sprintf(
			"Any %d of these keys unseal a node after each start, with `grove operator unseal`. They also admit\n"+
				"nodes and open snapshots. With fewer, all data is lost. They are shown only this once.", threshold)
	}
	return fmt.Sprintf(
		"Any %d of these keys admit a node, and open a snapshot on a new cluster, with `grove operator unseal`.\n"+
			"Keep them apart from your backups: without them or the seal key, those may be unreadable. They do not\n"+
			"encrypt the disk, and a node needs none to restart. They are shown only this once.", threshold)
}

func newOperatorUnseal(env *process.Env) *cobra.Command {
	var reset, migrate bool
	var peers string
	var ignoreArchive ignoreArchiveFlag
	c := clientCommand(env, "unseal [KEY]",
		"Give an unseal key to a node that is sealed or waits to join, or to open a restored snapshot",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			body := map[string]any{"reset": true}
			if !reset {
				key, err := s.readUnsealKey(args)
				if err != nil {
					return err
				}
				body = map[string]any{"key": key}
			}
			if migrate {
				body["migrate"] = true
			}
			if peers != "" {
				body["confirm_peers"] = peers
			}
			if _, err := s.put("unsealing", "sys/unseal", ignoreArchive.addTo(body)); err != nil {
				return err
			}
			whole, rows, err := s.status()
			if err != nil {
				return err
			}
			return s.print.Object(whole, rows)
		})
	c.Long = "Give one unseal key to a sealed node, or to one that has found its cluster through retry_join or " +
		"`grove operator raft join`. The node starts or joins when it has enough keys. " +
		"After the restore of another cluster's snapshot, the keys of that cluster make its secrets readable. " +
		"If the snapshot is encrypted, any node takes them, and the last key runs the restore. " +
		"On other members, the command changes nothing, and fails only while the archive may lack such keys. " +
		"Without KEY, it asks for the key; - reads it from standard input, and @file from a file."
	ignoreArchive.register(c)
	c.Flags().BoolVar(&reset, "reset", false, "discard the keys that the node has received")
	c.Flags().StringVar(&peers, "confirm-peers", "",
		"the SHA-256 of the raft/peers.json with which a sealed node is to recover its cluster")
	c.Flags().BoolVar(&migrate, "migrate", false,
		`make the keys the seal of a running node with no seal block or with seal "shamir"; a restart migrates to other seals`)
	return c
}

func newOperatorSeal(env *process.Env) *cobra.Command {
	c := clientCommand(env, "seal", "Seal this node until it gets the unseal keys again",
		cobra.NoArgs, func(s *session, _ []string) error {
			if _, err := s.put("sealing", "sys/seal", nil); err != nil {
				return err
			}
			return s.printLine("Success! Vault is sealed.") // scripts look for Vault's words
		})
	c.Long = `Make a node with the seal "shamir" close its state and drop its keys. ` +
		`The other nodes of its cluster keep serving.`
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
