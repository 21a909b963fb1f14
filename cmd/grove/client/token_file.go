package client

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// TokenFile is where `login` leaves the token for later commands: it is the reference's, so that
// both command lines go on with what the other has. It is "" when there is no home.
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

// StoreToken writes the token file, for its owner only.
func StoreToken(env *process.Env, t string) error {
	file := TokenFile(env)
	if file == "" {
		return errors.New("HOME is not set: nowhere to keep the token (use -no-store)")
	}
	// mode 0600, whatever the old file has
	tmp, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".*")
	if err != nil {
		return fmt.Errorf("keeping the token: %w", err)
	}
	defer os.Remove(tmp.Name())
	_, err = tmp.WriteString(t)
	if err = errors.Join(err, tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), file)
	}
	if err != nil {
		return fmt.Errorf("keeping the token: %w", err)
	}
	return nil
}
