package plugin

import (
	"os"
	"path/filepath"
)

// program is the open file of a binary, whose hash was just checked.
type program struct {
	file     *os.File
	path     string // absolute, as the plugin sees it in its first argument
	isScript bool
}

// openProgram reads and verifies the file of a binary. The caller closes the file.
func (r *Runner) openProgram(b Binary) (*program, error) {
	path, err := filepath.Abs(filepath.Join(r.cfg.Directory, b.Command))
	if err != nil {
		return nil, err
	}
	f, _, err := r.open(b)
	if err != nil {
		return nil, err
	}
	sum, err := b.hash(f)
	if err == nil {
		err = b.compareSum(sum)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	var magic [2]byte
	_, _ = f.ReadAt(magic[:], 0) // a shorter file is no script
	return &program{file: f, path: path, isScript: string(magic[:]) == "#!"}, nil
}
