package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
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

// FindToken returns the token from the environment or the token file, or "" if there is none.
func FindToken(env *process.Env) (string, error) {
	if t := env.Setting("", "TOKEN"); t != "" {
		return strings.TrimSpace(t), nil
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
