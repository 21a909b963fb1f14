package server

import (
	"fmt"
	"os"
	"strconv"

	"github.com/tokengrove/grove/internal/fileowner"
)

// writePID writes the PID file and returns a function that removes it. A device, a pipe or a
// symbolic link is not removed.
func writePID(file string) (func(), error) {
	if file == "" {
		return func() {}, nil
	}
	removePID(file) // a killed run as root leaves a file that the service cannot write
	if err := fileowner.WriteFile(file, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	return func() { removePID(file) }, nil
}

// removePID deletes the file, unless it is a device or a link.
func removePID(file string) {
	if st, err := os.Lstat(file); err == nil && st.Mode().IsRegular() {
		os.Remove(file)
	}
}
