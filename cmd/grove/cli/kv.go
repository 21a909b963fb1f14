package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// newKV returns the commands for both versions of the KV engine.
func newKV(env *process.Env) *cobra.Command {
	return group("kv", "Read and write secrets",
		newKVGet(env),
		newKVList(env),
		newKVScan(env),
		newKVWait(env),
		newKVPut(env),
		newKVPatch(env),
		newKVRollback(env),
		newKVDelete(env),
		newKVUndelete(env),
		newKVDestroy(env),
		newKVMove(env),
		newKVCopy(env),
		newKVErase(env),
		newKVEnableVersioning(env),
		group("metadata", "Read and write the settings and the history of a secret",
			newKVMetadataGet(env),
			newKVMetadataPut(env),
			newKVMetadataPatch(env),
			newKVMetadataDelete(env)))
}

// kvCommand returns a client command that has the flag -mount.
func kvCommand(
	env *process.Env, use, short string, args cobra.PositionalArgs, do func(s *kvSession, args []string) error,
) *cobra.Command {
	var mount string
	c := clientCommand(env, use, short, args, func(s *session, args []string) error {
		s.exactValues = true
		return do(&kvSession{session: s, mountFlag: s.mountPath(mount)}, args)
	})
	c.Flags().StringVar(&mount, "mount", "", "path of the KV mount; without it, the argument starts with the mount")
	return c
}

// kvSession is the state of a running kv command.
type kvSession struct {
	*session
	mountFlag string
}

func newKVEnableVersioning(env *process.Env) *cobra.Command {
	return clientCommand(env, "enable-versioning MOUNT", "Upgrade a KV mount from version 1 to version 2",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			at := s.mountPath(args[0])
			body := map[string]any{"options": map[string]string{"version": "2"}}
			if _, err := s.put("tuning secrets engine "+at+"/", "sys/mounts/"+at+"/tune", body); err != nil {
				return err
			}
			return s.printLine("Success! Tuned the secrets engine at: %s/", at)
		})
}
