package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// sshOptions are the flags of `grove ssh`.
type sshOptions struct {
	mode, role, mount, principals   string
	publicKey, privateKey           string
	hostMount, hostNames            string
	knownHosts, strictness, program string
	noExec                          bool
}

func newSSH(env *process.Env) *cobra.Command {
	var o sshOptions
	c := clientCommand(env, "ssh [USER@]HOST [ARGUMENT...]", "Have an SSH key signed, and connect to a host with it",
		cobra.MinimumNArgs(1), o.run)
	c.Example = "  grove ssh -role=deploy deploy@web1.example.com"
	f := c.Flags()
	f.SetInterspersed(false)
	f.StringVar(&o.role, "role", "", "role that signs the key")
	f.StringVar(&o.mode, "mode", "ca", "kind of credential; only ca is supported")
	f.StringVar(&o.mount, "mount-point", "ssh", "path of the SSH engine")
	f.StringVar(&o.principals, "valid-principals", "", "user names in the certificate; by default, the remote user")
	f.StringVar(&o.privateKey, "private-key-path", "", "private key; by default, id_ed25519, id_ecdsa or id_rsa in ~/.ssh")
	f.StringVar(&o.publicKey, "public-key-path", "", "public key; by default, the path of the private key with .pub")
	f.StringVar(&o.hostMount, "host-key-mount-point", "",
		"accept only a host with an unrevoked certificate of the SSH engine at this path")
	f.StringVar(&o.hostNames, "host-key-hostnames", "*", "hosts for which that engine is trusted")
	f.StringVar(&o.knownHosts, "user-known-hosts-file", "", "value of the option UserKnownHostsFile of ssh")
	f.StringVar(&o.strictness, "strict-host-key-checking", "", "value of the option StrictHostKeyChecking of ssh")
	f.StringVar(&o.program, "ssh-executable", "ssh", "program to run")
	f.BoolVar(&o.noExec, "no-exec", false, "print the certificate instead of connecting")
	return c
}

// restoreSSHArguments undoes normalizeFlags for the arguments that `grove ssh` passes on, such as "ls -la".
func restoreSSHArguments(env *process.Env, normalized, original []string) []string {
	if len(original) > 0 && original[0] == "ssh" {
		if f := newSSH(env).Flags(); f.Parse(normalized[1:]) == nil {
			first := len(original) - f.NArg()
			copy(normalized[first:], original[first:])
		}
	}
	return normalized
}

func (o *sshOptions) run(s *session, args []string) error {
	switch {
	case !strings.EqualFold(o.mode, "ca"):
		return errors.New("only -mode=ca is supported: " +
			"get a one-time password with `grove write ssh/creds/ROLE ip=ADDRESS`")
	case o.role == "":
		return errors.New("-role is required")
	}
	signed, err := o.signKey(s, args)
	if err != nil {
		return err
	} else if o.noExec {
		return s.print.Response(signed)
	}
	dir, err := os.MkdirTemp("", "grove-ssh-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options, err := o.writeOptions(s, dir, fmt.Sprint(signed.Data()["signed_key"]))
	if err != nil {
		return err
	}
	ssh := exec.CommandContext(s.ctx, o.program, append(options, args...)...)
	ssh.Stdin, ssh.Stdout, ssh.Stderr = s.env.Stdin, s.env.Stdout, s.env.Stderr
	err = ssh.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return process.Exit(exit.ExitCode(), nil)
	}
	return err
}

// readPublicKey completes the paths of the key pair, and returns the public key.
func (o *sshOptions) readPublicKey(home string) ([]byte, error) {
	for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
		path := filepath.Join(home, ".ssh", name+".pub")
		if _, err := os.Stat(path); err == nil && o.publicKey == "" && o.privateKey == "" {
			o.publicKey = path
		}
	}
	if o.publicKey == "" && o.privateKey == "" {
		return nil, errors.New("~/.ssh has no key pair: create one with ssh-keygen, or set -private-key-path")
	}
	o.publicKey = cmp.Or(o.publicKey, o.privateKey+".pub")
	o.privateKey = cmp.Or(o.privateKey, strings.TrimSuffix(o.publicKey, ".pub"))
	if below, ok := strings.CutPrefix(o.publicKey, "~/"); ok { // ssh expands the path of the private key
		o.publicKey = filepath.Join(home, below)
	}
	key, err := os.ReadFile(o.publicKey)
	if strings.Contains(string(key), "PRIVATE KEY") {
		return nil, fmt.Errorf("%s is a private key: -public-key-path needs the file that ends in .pub", o.publicKey)
	}
	return key, err
}

// remoteUser asks ssh for the user that it would log in as, which its configuration may set.
func (o *sshOptions) remoteUser(s *session, args []string) (string, error) {
	settings, err := exec.CommandContext(s.ctx, o.program, append([]string{"-G"}, args...)...).Output()
	for line := range strings.Lines(string(settings)) {
		if user, ok := strings.CutPrefix(line, "user "); ok {
			return strings.TrimSpace(user), nil
		}
	}
	return "", fmt.Errorf("`%s -G` does not name the remote user (%v): check its arguments, or set -valid-principals",
		o.program, err)
}

// signKey asks for the extensions that Vault's command asks for, on which roles without default
// extensions rely. If the role refuses them, it takes the role's defaults.
func (o *sshOptions) signKey(s *session, args []string) (*client.Response, error) {
	key, err := o.readPublicKey(s.env.Getenv("HOME"))
	if err == nil && o.principals == "" {
		o.principals, err = o.remoteUser(s, args)
	}
	if err != nil {
		return nil, err
	}
	path := strings.Trim(o.mount, "/") + "/sign/" + o.role
	body := map[string]any{
		"public_key": string(key), "valid_principals": o.principals, "cert_type": "user",
		"extensions": map[string]string{
			"permit-X11-forwarding": "", "permit-agent-forwarding": "", "permit-port-forwarding": "", "permit-pty": "",
			"permit-user-rc": "",
		},
	}
	signed, err := s.put("signing "+o.publicKey, path, body)
	if hasStatus(err, http.StatusBadRequest) && strings.Contains(err.Error(), "allowed list") {
		delete(body, "extensions")
		return s.put("signing "+o.publicKey, path, body)
	}
	return signed, err
}

// writeOptions writes the files that ssh needs into dir, and returns its options. The first value of
// an option counts.
func (o *sshOptions) writeOptions(s *session, dir, certificate string) (options []string, err error) {
	addFile := func(option string, content []byte) {
		path := filepath.Join(dir, option)
		options = append(options, "-o", option+`="`+path+`"`)
		err = cmp.Or(err, os.WriteFile(path, content, 0o600))
	}
	addFile("CertificateFile", []byte(certificate))
	if o.hostMount != "" {
		knownHosts, revoked, err := o.fetchHostAuthority(s)
		if err != nil {
			return nil, err
		}
		addFile("UserKnownHostsFile", knownHosts)
		addFile("RevokedHostKeys", revoked)
		options = append(options, "-o", "GlobalKnownHostsFile="+os.DevNull, "-o", "StrictHostKeyChecking=yes")
	}
	if o.knownHosts != "" {
		options = append(options, "-o", "UserKnownHostsFile="+o.knownHosts)
	}
	if o.strictness != "" {
		options = append(options, "-o", "StrictHostKeyChecking="+o.strictness)
	}
	return append(options, "-i", o.privateKey), err
}

// fetchHostAuthority returns a known_hosts file that trusts the issuers of a mount, and its revocation list.
func (o *sshOptions) fetchHostAuthority(s *session) (knownHosts, revoked []byte, err error) {
	download := func(name string) ([]byte, error) {
		path := strings.Trim(o.hostMount, "/") + "/" + name
		rs, err := s.client.ForPreparation().Stream(s.ctx, http.MethodGet, path, nil, 0)
		if err != nil {
			return nil, fmt.Errorf("error reading %s: %w", path, err)
		}
		defer rs.Body.Close()
		return client.ReadBody(rs.Body)
	}
	keys, err := download("public_keys")
	if err != nil {
		return nil, nil, err
	}
	for key := range strings.Lines(string(keys)) {
		knownHosts = fmt.Appendf(knownHosts, "@cert-authority %s %s", o.hostNames, key)
	}
	revoked, err = download("krl")
	return knownHosts, revoked, err
}
