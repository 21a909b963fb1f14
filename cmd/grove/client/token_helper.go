package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/hashicorp/hcl"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
	"github.com/tokengrove/grove/internal/configtext"
	"github.com/tokengrove/grove/internal/fileowner"
)

// TokenHelper is a program that keeps the user's token in place of the token file. It has the
// protocol of Vault's token helpers.
type TokenHelper struct {
	Path    string
	address string // of the server; many helpers keep one token for each
	env     *process.Env
}

// FindTokenHelper returns the user's helper for the server at address, or nil if there is none. An
// error means that the user has configured a helper that must not or cannot run.
func FindTokenHelper(env *process.Env, address string) (*TokenHelper, error) {
	if env.Setting("", "TOKEN_PATH") != "" {
		return nil, nil
	}
	for _, file := range helperConfigFiles(env) {
		path, err := readHelperPath(env, file)
		if err != nil {
			return nil, fmt.Errorf("the token_helper of %s is not usable: %w", file, err)
		}
		if path != "" {
			return &TokenHelper{Path: path, address: address, env: env}, nil
		}
	}
	return nil, nil
}

// helperConfigFiles returns the files that may name a helper, in order of precedence.
func helperConfigFiles(env *process.Env) []string {
	home, file := env.Getenv("HOME"), env.Setting("", "CONFIG_PATH")
	if below, ok := strings.CutPrefix(file, "~/"); ok && home != "" {
		file = filepath.Join(home, below)
	}
	if file != "" {
		return []string{file}
	}
	if home == "" {
		return nil
	}
	files := []string{filepath.Join(home, ".vault"), filepath.Join(home, ".bao")}
	if env.Program == "bao" {
		slices.Reverse(files)
	}
	return files
}

// readHelperPath returns the token_helper of a file, or "" if it has none. Other programs use the
// same name for a folder or a password, so only a file that mentions the option is parsed.
func readHelperPath(env *process.Env, file string) (string, error) {
	info, err := os.Stat(file)
	if err != nil || info.IsDir() {
		return "", nil
	}
	content, owner, err := readWithOwner(file)
	if err != nil {
		fmt.Fprintln(env.Stderr, "Warning: cannot look for a token_helper:", err)
		return "", nil
	}
	text, err := textfile.Decode(content)
	if err != nil {
		text = strings.ToValidUTF8(string(content), "?") // a comment may have another encoding
	}
	if !strings.Contains(text, "token_helper") {
		return "", nil
	}
	path, _, err := configtext.ParseConfig(text, parseHelperPath)
	if err != nil {
		return "", fmt.Errorf(`want token_helper = "/ABSOLUTE/PATH": %w`, err)
	}
	switch {
	case path == "":
		return "", nil
	case owner != 0 && owner != os.Geteuid():
		return "", fmt.Errorf("the file belongs to user %d, and must belong to you or to root", owner)
	case !filepath.IsAbs(path):
		return "", fmt.Errorf("%q is not an absolute path", path)
	}
	_, err = exec.LookPath(path)
	return path, err
}

func parseHelperPath(text string) (string, error) {
	var config struct {
		Path string `hcl:"token_helper"`
	}
	err := hcl.Decode(&config, text)
	return config.Path, err
}

// readWithOwner takes content and owner from one open file, so that nobody can exchange it in between.
func readWithOwner(file string) (content []byte, owner int, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	owner, _ = fileowner.Of(info)
	content, err = io.ReadAll(f)
	return content, owner, err
}

// AskTokenHelper returns the helper's token for the server at address. With "", the result of
// FindToken applies. Some helpers exit with an error when they have no token, so that is only a warning.
func AskTokenHelper(ctx context.Context, env *process.Env, address string) (string, error) {
	if TokenVariable(env) != "" {
		return "", nil
	}
	h, err := FindTokenHelper(env, address)
	if err != nil {
		fmt.Fprintln(env.Stderr, "Warning:", err)
	}
	if h == nil {
		return "", nil
	}
	out, err := h.run(ctx, "get", "")
	_, cannotStart := errors.AsType[*fs.PathError](err)
	if exit, ok := errors.AsType[*exec.ExitError](err); cannotStart || (ok && exit.Exited()) {
		fmt.Fprintln(env.Stderr, "Warning:", err)
		return "", nil
	}
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(out)
	if strings.ContainsFunc(token, unicode.IsControl) {
		return "", fmt.Errorf("the token helper %s has printed more than a token: "+
			"to use a token file instead, set GROVE_TOKEN_PATH", h.Path)
	}
	return token, nil
}

// Store hands a token to the helper. The token file stays, because it may hold the only copy of
// another server's token, and some helpers write it themselves.
func (h *TokenHelper) Store(ctx context.Context, token string) error {
	if _, err := h.run(ctx, "store", token); err != nil {
		return fmt.Errorf("the token is not stored: %w", err)
	}
	file := TokenFile(h.env)
	text, _ := textfile.Read(file)
	if strings.TrimSpace(text) != "" {
		fmt.Fprintf(h.env.Stderr, "Warning: %s holds a token in clear, which serves whenever the token helper has none. "+
			"Delete the file if you no longer need it.\n", file)
	}
	return nil
}

// run returns the standard output of an operation. At a terminal the helper may ask for a passphrase,
// so its messages are visible, and only Ctrl-C ends the wait. Elsewhere it has the time of a request.
func (h *TokenHelper) run(ctx context.Context, operation, token string) (string, error) {
	var stdout, messages strings.Builder
	stderr := h.env.Stderr
	if !h.env.StderrIsTerminal {
		stderr = &messages
		limit, _ := process.ParseDuration(h.env.Setting("", "CLIENT_TIMEOUT"))
		limit = cmp.Or(limit, DefaultTimeout)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %s (GROVE_CLIENT_TIMEOUT)", limit))
		defer cancel()
	}
	execute := func(program string, args ...string) error {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = h.environment(), strings.NewReader(token), &stdout, stderr
		cmd.WaitDelay = time.Second // a daemon that the helper starts may keep the pipes open
		return cmd.Run()
	}
	err := execute(h.Path, operation)
	if errors.Is(err, syscall.ENOEXEC) { // Vault starts helpers through the shell, so scripts may lack "#!"
		err = execute(cmp.Or(h.env.Getenv("SHELL"), "/bin/sh"), "-c", shellQuote(h.Path)+" "+operation)
	}
	reason := strings.TrimSpace(messages.String())
	if token != "" { // the output of get may be a token, and that of store is a message
		reason = strings.ReplaceAll(strings.TrimSpace(reason+"\n"+stdout.String()), token, "[token]")
	}
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		if token != "" && reason != "" {
			fmt.Fprintln(h.env.Stderr, "The token helper says:", reason)
		}
		return stdout.String(), nil
	}
	if reason != "" {
		reason = ": " + reason
	}
	return "", fmt.Errorf("the token helper failed: %s %s: %w%s\nTo use a token file instead, set GROVE_TOKEN_PATH=%s",
		h.Path, operation, cmp.Or(context.Cause(ctx), err), reason, cmp.Or(TokenFile(h.env), "FILE"))
}

// environment returns the variables of this process, with the server's address under all its names.
func (h *TokenHelper) environment() []string {
	var variables []string
	if h.env.Environ != nil {
		variables = h.env.Environ()
	}
	for _, prefix := range process.VariablePrefixes {
		variables = append(variables, prefix+"ADDR="+h.address)
	}
	return variables
}
