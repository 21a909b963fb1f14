package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/outfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// TokenFile returns the file in which `grove login` stores the token, or "" if there is no home
// directory. Vault's CLI uses the same file, so both programs share a login.
func TokenFile(env *process.Env) string {
	if file := env.Setting("", "TOKEN_PATH"); file != "" {
		return file
	}
	if home := env.Getenv("HOME"); home != "" {
		return filepath.Join(home, ".vault-token")
	}
	return ""
}

// TokenVariable returns the name of the variable that decides the token, or "" if the stored token applies.
// An empty variable decides too: a script that has failed to obtain a token must not go on with a more
// powerful one. Under the names of Vault and OpenBao, it counts as unset, as in those programs.
func TokenVariable(env *process.Env) string {
	var variables []string
	if env.Environ != nil && !env.IsDropIn() {
		variables = env.Environ()
	}
	for _, prefix := range process.VariablePrefixes {
		if name := prefix + "TOKEN"; env.Getenv(name) != "" || slices.Contains(variables, name+"=") {
			return name
		}
	}
	return ""
}

// FindToken returns the token from the environment or the token file, or "" if there is none.
func FindToken(env *process.Env) (string, error) {
	if name := TokenVariable(env); name != "" {
		return strings.TrimSpace(env.Getenv(name)), nil
	}
	file := TokenFile(env)
	if file == "" {
		return "", nil
	}
	text, err := textfile.Read(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("token file: %w", err)
	}
	return strings.TrimSpace(text), nil
}

// StoreToken replaces the token file with one that only its owner can read.
func StoreToken(ctx context.Context, env *process.Env, t string) error {
	file := TokenFile(env)
	if file == "" {
		return errors.New("HOME is not set: cannot store the token (use -no-store)")
	}
	out, err := outfile.Create(ctx, file, env.Stdout)
	if err != nil {
		return fmt.Errorf("storing the token: %w", err)
	}
	defer out.Close()
	if _, err = io.WriteString(out, t); err == nil {
		err = out.Commit()
	}
	if err != nil {
		return fmt.Errorf("storing the token: %w", err)
	}
	return nil
}
