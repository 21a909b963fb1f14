package credential

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
)

// The journal holds the changes since the file was written, so that the cost of a change does not grow
// with the store. It is a series of frames:
//
//	length (4) | the changed records, in the layout of the file
//
// The key of a frame also depends on the salt of the file, so the journal of an earlier file has no effect.
const journalSuffix = ".journal"

// smallStore is the number of entries up to which each change rewrites the file.
const smallStore = 64

// journal describes the journal of the file that this process has written last.
type journal struct {
	account string // of that file; "": there is none
	secret  string
	records int
}

func (f *File) journalPath() string { return f.path() + journalSuffix }

// journalSecret returns the secret for the journal of a valid file.
func journalSecret(account string, sealed []byte) string {
	return account + string(sealed[len(fileHeader):][:saltSize])
}

// mayAppend reports whether the journal takes changes. Once it would outgrow the file, the earlier
// changes have paid for a new file.
func (f *File) mayAppend(changes, entries int) bool {
	return f.journal.account == f.account && entries > smallStore && f.journal.records+changes <= entries
}

func (f *File) appendToJournal(c content) error {
	sealed, err := seal(c, f.journal.secret)
	if err != nil {
		return err
	}
	flags := os.O_WRONLY | os.O_APPEND
	if f.journal.records == 0 {
		flags |= os.O_CREATE | os.O_EXCL
	}
	out, err := os.OpenFile(f.journalPath(), flags, 0o600)
	if err != nil {
		return err
	}
	f.journal.records += len(c.Records) + len(c.Ended)
	_, err = out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(sealed))), sealed...))
	return errors.Join(err, out.Sync(), out.Close())
}

// replayJournal applies the journal to the records of its file. It stops at a frame that a kill has cut.
func (f *File) replayJournal(records []record, secret string) ([]record, error) {
	rest, err := os.ReadFile(f.journalPath())
	if errors.Is(err, fs.ErrNotExist) {
		return records, nil
	} else if err != nil {
		return nil, err
	}
	var byID map[uint64]record
	for len(rest) >= 4 && uint64(binary.BigEndian.Uint32(rest)) <= uint64(len(rest)-4) {
		end := 4 + int(binary.BigEndian.Uint32(rest))
		changes, err := unseal(rest[4:end], secret)
		if err != nil {
			break
		}
		if byID == nil {
			byID = map[uint64]record{}
			changes.Records = append(records, changes.Records...)
		}
		for _, r := range changes.Records {
			byID[r.ID] = r
		}
		for _, id := range changes.Ended {
			delete(byID, id)
		}
		rest = rest[end:]
	}
	if byID == nil { // the records of a file without a journal may lack IDs
		return records, nil
	}
	return slices.Collect(maps.Values(byID)), nil
}

func (f *File) removeJournal() error {
	if err := os.Remove(f.journalPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
