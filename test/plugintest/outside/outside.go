// Package outside is a folder that stands for the system whose users the test plugin manages. The plugin and
// the tests share it, and several processes may use it at once. Package plugintest describes its files.
package outside

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// System is the path of the folder.
type System string

// User is an account.
type User struct {
	Password   string
	RequestID  string `json:",omitempty"` // of the request that created it
	Version    string `json:",omitempty"` // of the plugin that changed it last
	Renewals   int
	Expires    time.Time      `json:",omitzero"`
	Statements []string       `json:",omitempty"` // of the last change
	Config     map[string]any `json:",omitempty"` // of the database connection that created it
}

func (s System) path(names ...string) string {
	return filepath.Join(string(s), filepath.Join(names...))
}

// Init prepares an existing folder.
func (s System) Init(rootPassword string) error {
	return errors.Join(os.MkdirAll(s.path("users"), 0o777), os.MkdirAll(s.path("held"), 0o777), s.SetRoot(rootPassword))
}

// write replaces a file in one step.
func (s System) write(path string, content []byte) error {
	temporary := s.path("." + rand.Text())
	if err := os.WriteFile(temporary, content, 0o666); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

func (s System) names(folder string) (names []string) {
	entries, _ := os.ReadDir(s.path(folder))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Root returns the root password.
func (s System) Root() string {
	b, _ := os.ReadFile(s.path("root"))
	return string(b)
}

// SetRoot changes the root password.
func (s System) SetRoot(password string) error { return s.write(s.path("root"), []byte(password)) }

// SetDown makes every Login fail, or work again.
func (s System) SetDown(down bool) error {
	if down {
		return s.write(s.path("down"), nil)
	}
	return os.RemoveAll(s.path("down"))
}

// Login checks the root password.
func (s System) Login(password string) error {
	if _, err := os.Stat(s.path("down")); err == nil {
		return errors.New("outside system: connection refused")
	}
	if password == "" || password != s.Root() {
		return errors.New("outside system: wrong root password")
	}
	return nil
}

// Users returns the sorted names of the users.
func (s System) Users() []string { return s.names("users") }

// User returns a user, or an error if there is none.
func (s System) User(name string) (u User, err error) {
	b, err := os.ReadFile(s.path("users", name))
	if err != nil {
		return u, missing(name, err)
	}
	err = json.Unmarshal(b, &u)
	return u, err
}

// PutUser creates or replaces a user.
func (s System) PutUser(name string, u User) error {
	b, err := json.Marshal(u)
	if err != nil {
		return err
	}
	return s.write(s.path("users", name), b)
}

// DeleteUser removes a user, and fails if there is none.
func (s System) DeleteUser(name string) error { return missing(name, os.Remove(s.path("users", name))) }

func missing(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("outside system: user %q does not exist", name)
	}
	return err
}

// Hold records a waiting request, and returns its ID.
func (s System) Hold() (id string, err error) {
	id = rand.Text()
	return id, s.write(s.path("held", id), nil)
}

// Held returns the IDs of the requests that wait.
func (s System) Held() []string { return s.names("held") }

// Release lets all waiting requests go on.
func (s System) Release() {
	for _, id := range s.Held() {
		os.Remove(s.path("held", id))
	}
}
