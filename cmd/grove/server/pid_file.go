package server

import (
	"fmt"
	"os"
	"strconv"
)

// writePID writes the PID file and returns a function that removes it. A device, a pipe or a
// symbolic link is not removed.
func writePID(file string) (func(), error) {
	if file == "" {
		return func() {}, nil
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	return func() {
		if st, err := os.Lstat(file); err == nil && st.Mode().IsRegular() {
			os.Remove(file)
		}
	}, nil
}
