package backup

import (
	"bufio"
	"io"
	"os"

	"github.com/tokengrove/grove/cluster/disk"
)

// SpoolPattern matches the temporary files in the data directory. They are deleted after use and at
// start.
const SpoolPattern = "upload-*.tmp"

// spoolContext is the context of a spool's encryption. It is not the file's name, because a spool may become
// the pending restore.
const spoolContext = "spool"

// spool is a snapshot in a temporary file of the data directory. The node's disk key encrypts the file,
// if there is one.
type spool struct {
	*io.SectionReader // the snapshot in clear
	file              *os.File
}

// newSpool stores what write produces. The caller removes the result.
func (svc *Service) newSpool(write func(io.Writer) error) (*spool, error) {
	f, err := disk.CreateTemp(svc.cfg.DataDir, SpoolPattern)
	if err != nil {
		return nil, err
	}
	content, err := svc.fillSpool(f, write)
	if err != nil {
		closeAndRemove(f)
		return nil, err
	}
	return &spool{content, f}, nil
}

func (svc *Service) fillSpool(f *os.File, write func(io.Writer) error) (*io.SectionReader, error) {
	key, buffered := svc.cfg.DiskKey(), bufio.NewWriterSize(f, 1<<20)
	w := key.NewWriter(buffered, spoolContext)
	if err := write(w); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	if err := buffered.Flush(); err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	return key.NewReader(io.NewSectionReader(f, 0, size), spoolContext)
}

func (s *spool) remove() { closeAndRemove(s.file) }

func closeAndRemove(f *os.File) {
	f.Close()
	os.Remove(f.Name())
}
