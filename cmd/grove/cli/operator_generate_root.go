package cli

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	fsmtoken "github.com/tokengrove/grove/fsm/token"
)

// generateRootFlags are the flags of `grove operator generate-root`. Grove adds dir, config and
// ttl to Vault's.
type generateRootFlags struct {
	dir, ttl             string
	config               []string
	init, status, cancel bool
	generateOTP          bool
	decode, otp, nonce   string
	pgp                  *pgpFlag
}

// rootAttemptPath starts, reads and cancels a root generation attempt.
const rootAttemptPath = "sys/generate-root/attempt"

// newOperatorGenerateRoot recovers access after all privileged tokens are lost. The command proves
// that it can read a running node's data directory: the node writes a key there, and the command
// sends the key back.
func newOperatorGenerateRoot(env *process.Env) *cobra.Command {
	f := &generateRootFlags{}
	c := clientCommand(env, "generate-root [KEY]",
		"Generate a root token with unseal keys, or with access to a node's data directory",
		cobra.MaximumNArgs(1), f.run)
	c.Long = "Generate a root token without logging in. Run the command on the machine of a running node, " +
		"as root or as the node's user. " +
		"The node's address is read from the data directory, unless -address is given. The token cannot be renewed. " +
		"The command cancels an attempt that only this node has. From cluster version 9 on, the attempt of the key " +
		"holders belongs to the cluster and continues, unless it has begun in an emergency.\n\n" +
		"Without -data-dir the command runs one step at a time, as in Vault. KEY, or - for standard input, " +
		"is an unseal key, or the content of generate-root.key in the node's data directory. " +
		"A node with a key service encrypts that file, so it needs -config. " +
		"A node with the seal \"shamir\" takes only unseal keys."
	fl := c.Flags()
	fl.StringVar(&f.dir, "data-dir", "", "the data directory of the node")
	fl.StringArrayVar(&f.config, "config", nil, sealConfigUsage)
	fl.StringVar(&f.ttl, "ttl", "1h",
		"TTL of the token, at most 24h; without the flag, a token from unseal keys never expires")
	fl.BoolVar(&f.init, "init", false, "only start an attempt")
	fl.BoolVar(&f.status, "status", false, "only show the attempt")
	fl.BoolVar(&f.cancel, "cancel", false, "only cancel the attempt")
	fl.BoolVar(&f.generateOTP, "generate-otp", false, "only print a one-time password for -init")
	fl.StringVar(&f.nonce, "nonce", "", "the nonce of the attempt that KEY is for")
	fl.StringVar(&f.decode, "decode", "", "decode an encoded token with -otp")
	fl.StringVar(&f.otp, "otp", "", "the one-time password for -init and -decode")
	f.pgp = addPGPKeyFlag(c, "pgp-key")
	return c
}

func (f *generateRootFlags) run(s *session, args []string) error {
	if f.dir == "" && len(f.config) == 0 && !s.flags.Changed("ttl") {
		f.ttl = "" // the node chooses, by the kind of key
	}
	switch {
	case f.dir != "" || len(f.config) > 0:
		return server.UseSeal(f.config, s.env, func(keeper *seal.Keeper, configuredDir string) error {
			f.dir = cmp.Or(f.dir, configuredDir)
			return f.generate(s, keeper)
		})
	case f.pgp.given() && (!f.init || f.decode != "" || f.generateOTP || f.cancel):
		return errors.New("-pgp-key belongs to -init, and cannot change an attempt: -status shows its PGP key")
	case f.decode != "":
		if f.ttl != "" {
			fmt.Fprintln(s.env.Stderr, "WARNING! -ttl has no effect on a token that exists: give it with -init or KEY.")
		}
		return f.printToken(s)
	case f.generateOTP:
		return f.printOTP(s)
	case f.cancel:
		if err := s.cancelRoot(nil); err != nil {
			return err
		}
		return s.printLine("Success! Root token generation canceled (if it was started)")
	case f.init:
		body := map[string]any{"otp": f.otp}
		if f.ttl != "" {
			body["ttl"] = f.ttl
		}
		if err := f.pgp.addTo(body); err != nil {
			return err
		}
		return s.printRootStatus(s.put("starting a root generation", rootAttemptPath, body))
	case f.status:
		return s.printRootStatus(s.get("reading the root generation", rootAttemptPath))
	}
	key, nonce, err := s.readAttemptKey(rootAttemptPath, f.nonce, args)
	if err != nil && len(args) == 0 {
		return fmt.Errorf("%w. Without unseal keys, -data-dir is needed: the path of the node's storage", err)
	} else if err != nil {
		return err
	}
	return s.printRootStatus(s.updateRoot(nonce, key, f.ttl))
}

// generate runs all steps of a root generation.
func (f *generateRootFlags) generate(s *session, keeper *seal.Keeper) (err error) {
	addr, err := cluster.APIAddr(f.dir)
	if err != nil {
		return explainPermissionError(err)
	}
	if !s.flags.Changed("address") && addr != "" {
		s.client.Addr = addr
	}
	local, body := url.Values{"local": {"true"}}, map[string]any{"local": true}
	if err := f.pgp.addTo(body); err != nil {
		return err
	}
	if err := s.cancelRoot(local); err != nil {
		return f.explain(err)
	}
	started, err := s.put("starting a root generation", rootAttemptPath, body)
	if err != nil {
		return f.explain(err)
	}
	defer func() {
		if err != nil {
			_ = s.cancelRoot(local) // the key must not stay valid
		}
	}()
	key, err := readRootKey(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the node at %s has written no key into %s: it uses another data directory. "+
			"Give the address of the node that uses this one with -address", s.client.Addr, f.dir)
	} else if err != nil {
		return explainPermissionError(err)
	}
	if e := seal.EnvelopeOf([]byte(key)); e != nil {
		plain, err := keeper.Open(s.ctx, server.RootKeyPurpose, e)
		if err != nil {
			return explainSeal(fmt.Errorf("cannot open the key that the node has written: %w", err))
		}
		key = string(plain)
	}
	done, err := s.updateRoot(output.Text(started.Fields["nonce"]), key, f.ttl)
	if err != nil {
		return f.explain(err)
	} else if f.pgp.given() {
		return s.printRootStatus(done, nil)
	}
	token, err := decodeRoot(output.Text(done.Fields["encoded_token"]), output.Text(started.Fields["otp"]))
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		return s.print.Object(map[string]any{"token": token}, nil)
	} else if done.Fields["warnings"] != nil { // they have the advice for a site that does not serve
		return s.printLine("Root token: %s\n\nIt is valid for %s and cannot be renewed.", token, f.ttl)
	}
	return s.printLine("Root token: %s\n\nIt is valid for %s and cannot be renewed. "+
		"Use it to set up an administrator's login, then revoke it:\n\n  VAULT_TOKEN=… grove token revoke -self",
		token, f.ttl)
}

func (s *session) cancelRoot(query url.Values) error {
	_, err := s.delete("canceling a root generation", rootAttemptPath, query)
	return err
}

func (s *session) updateRoot(nonce, key, ttl string) (*client.Response, error) {
	body := map[string]any{"nonce": nonce, "key": strings.TrimSpace(key)}
	if ttl != "" {
		body["ttl"] = ttl
	}
	return s.put("generating a root token", "sys/generate-root/update", body)
}

// printOTP prints a one-time password of the length of a token.
func (f *generateRootFlags) printOTP(s *session) error {
	otp := (rand.Text() + rand.Text())[:fsmtoken.IDLength]
	if !s.print.ForHumans() {
		return s.print.Object(map[string]any{"otp": otp, "otp_length": len(otp)}, nil)
	}
	return s.printLine("%s", otp)
}

// printToken prints the token of -decode.
func (f *generateRootFlags) printToken(s *session) error {
	token, err := decodeRoot(f.decode, f.otp)
	if err != nil {
		return err
	}
	if !s.print.ForHumans() {
		return s.print.Object(map[string]any{"token": token}, nil)
	}
	return s.printLine("%s", token)
}

// printRootStatus prints the status of an attempt, or returns err if it is not nil.
func (s *session) printRootStatus(a *client.Response, err error) error {
	if err != nil {
		return err
	}
	rows := []output.Row{
		{Key: "Nonce", Value: a.Fields["nonce"]},
		{Key: "Started", Value: a.Fields["started"]},
		{Key: "Progress", Value: output.Text(a.Fields["progress"]) + "/" + output.Text(a.Fields["required"])},
		{Key: "Complete", Value: a.Fields["complete"]},
	}
	rows = append(rows, pgpRows(a.Fields)...)
	for _, r := range []output.Row{
		{Key: "Encoded Token", Value: a.Fields["encoded_token"]},
		{Key: "OTP", Value: a.Fields["otp"]},
	} {
		if r.Value != "" {
			rows = append(rows, r)
		}
	}
	return s.print.Object(a.Fields, rows)
}

// explainPermissionError adds a hint to a file permission error.
func explainPermissionError(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: run this command as root or as the user of the node", err)
	}
	return err
}

// explain adds a hint if the node is unreachable or has no quorum.
func (f *generateRootFlags) explain(err error) error {
	var api *client.APIError
	var exit *process.ExitError
	switch {
	case !errors.As(err, &api):
		return fmt.Errorf("%w\n\nGenerating a root token requires a running cluster: start the node that uses %s, "+
			"or give its address with -address", err, f.dir)
	case api.Status == http.StatusServiceUnavailable && errors.As(err, &exit):
		return process.Exit(exit.Code,
			fmt.Errorf("%w\n\nA root token needs a majority of the voters: start the other nodes. "+
				"If they are permanently lost, recover the cluster with raft/peers.json", exit.Err))
	}
	return err
}

// decodeRoot reverses Vault's encoding of a root token: XOR with the one-time password, then
// base64.
func decodeRoot(encoded, otp string) (string, error) {
	b, err := base64.RawStdEncoding.DecodeString(encoded)
	if err != nil || len(b) != len(otp) {
		return "", errors.New("the encoded token does not match the one-time password")
	}
	subtle.XORBytes(b, b, []byte(otp))
	return string(b), nil
}

// readRootKey reads the key that the node has written. It follows no link, because root would send any
// file to a node that runs as another user.
func readRootKey(dir string) (string, error) {
	f, err := os.OpenFile(server.RootKeyFile(dir), os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return "", err
	}
	defer f.Close()
	key, err := io.ReadAll(f)
	if err != nil {
		return "", err
	}
	return textfile.Decode(key)
}
