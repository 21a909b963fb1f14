package keyimport

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Path is the route of an import. The name of the role follows it.
const Path = "sys/grove/key-import/"

// maxBatchBytes keeps a request below the limit of the API.
const maxBatchBytes = 512 << 10

// Inactive is the status of a key that the file marks as revoked or disabled. It is not sent.
const Inactive wire.ImportStatus = "inactive"

// Options are the fields of a request that are the same for all keys.
type Options struct {
	Policies        []string `json:"policies,omitempty"`
	NoDefaultPolicy bool     `json:"no_default_policy,omitempty"`
	TTL             string   `json:"ttl,omitempty"`
	DryRun          bool     `json:"dry_run,omitempty"`
	Revive          bool     `json:"revive,omitempty"`
}

// Request is the body of one request to Path.
type Request struct {
	Options
	Keys []wire.ImportKey `json:"keys"`
}

// Result is the outcome of one row.
type Result struct {
	Line int
	wire.ImportResult
}

// Summary counts the outcomes of the rows so far.
type Summary struct {
	DryRun   bool `json:"dry_run"`
	Rows     int  `json:"rows"`
	New      int  `json:"new"`
	Existing int  `json:"existing"`
	Ended    int  `json:"ended"`
	Expired  int  `json:"expired"`
	Inactive int  `json:"inactive"`
	Invalid  int  `json:"invalid"`
	// WithoutExpiry counts the new keys that end at DefaultExpiry.
	WithoutExpiry  int       `json:"without_expiry"`
	DefaultExpiry  time.Time `json:"default_expire_time,omitzero"`
	Policies       []string  `json:"policies"`
	IgnoredColumns []string  `json:"ignored_columns"`
}

// Import imports the keys of a file.
type Import struct {
	Options Options
	// Send makes one request. At most Parallel calls run at a time; 0 means 1.
	Send     func(Request) (wire.Import, error)
	Parallel int
	// Report receives the results of each batch in the order of the file, and the counts so far.
	Report func([]Result, Summary)
}

// batch holds consecutive rows, of which the keys are to be sent.
type batch struct {
	results  []Result
	keys     []wire.ImportKey
	rows     []int // the index in results of each key
	bytes    int
	response wire.Import
	err      error
	done     chan struct{}
}

// Run returns the counts so far also with an error. Running the same file again continues the import.
func (im *Import) Run(file *Reader) (Summary, error) {
	s := Summary{DryRun: im.Options.DryRun}
	var running []*batch
	var readErr, sendErr error
	for lines := (firstLines{}); len(running) > 0 || readErr == nil && sendErr == nil; {
		if readErr == nil && sendErr == nil && len(running) < max(im.Parallel, 1) {
			b := &batch{done: make(chan struct{})}
			readErr = b.fill(file, lines)
			go func() {
				defer close(b.done)
				b.err = im.send(b)
			}()
			running = append(running, b)
			continue
		}
		b := running[0]
		<-b.done
		running, sendErr = running[1:], cmp.Or(sendErr, b.err)
		results := s.add(b)
		im.Report(results, s)
	}
	s.IgnoredColumns = wire.OrEmpty(file.Ignored())
	switch {
	case sendErr != nil:
		return s, sendErr
	case !errors.Is(readErr, io.EOF):
		return s, readErr
	case s.Rows == 0:
		return s, errors.New("the file has a header but no keys")
	}
	return s, nil
}

// firstLines holds the line of each key so far, by a part of its SHA-256.
type firstLines map[[16]byte]int

// check refuses a key that an earlier row has: the two may differ, and only one can be imported.
func (f firstLines) check(row *Row) error {
	digest, valid := wire.ParseSHA256(row.Key.SHA256)
	if row.Key.Key != "" {
		digest, valid = sha256.Sum256([]byte(row.Key.Key)), true
	}
	if first, repeated := f[[16]byte(digest[:])]; repeated && row.Inactive {
		return fmt.Errorf("line %d has the same key and counts, but this row marks the key as ended: "+
			"revoke the key if it is imported", first)
	} else if repeated {
		return fmt.Errorf("line %d has the same key", first)
	}
	if valid {
		f[[16]byte(digest[:])] = row.Line
	}
	return nil
}

func (b *batch) fill(file *Reader, lines firstLines) error {
	for len(b.results) < fsm.MaxImportedKeys && b.bytes < maxBatchBytes {
		row, err := file.Read()
		if err != nil {
			return err
		}
		size := sizeOf(&row.Key)
		if row.Err == nil && size > maxKeyBytes {
			row.Err = fmt.Errorf("the row has more than %d bytes", maxKeyBytes)
		}
		if row.Err == nil {
			row.Err = lines.check(&row)
		}
		result := Result{Line: row.Line}
		switch {
		case row.Err != nil:
			result.Status, result.Error = wire.ImportInvalid, row.Err.Error()
		case row.Inactive:
			result.Status = Inactive
		default:
			b.keys, b.rows, b.bytes = append(b.keys, row.Key), append(b.rows, len(b.results)), b.bytes+size
		}
		b.results = append(b.results, result)
	}
	return nil
}

// maxKeyBytes is above the size of any key that the API accepts. A larger row would fail its batch.
const maxKeyBytes = 256 << 10

func sizeOf(k *wire.ImportKey) int {
	const nameCopies = 2 // the API derives a display name and a full name
	size := len(k.Key) + len(k.SHA256) + nameCopies*len(k.Name) + len(k.Owner) + len(k.Expires)
	for name, value := range k.Meta {
		size += len(name) + len(value) + len(`"":"",`)
	}
	return size
}

// send repeats the request for the deferred keys. The API refuses a request whose first new key
// meets a limit, so each round makes progress or ends the import.
func (im *Import) send(b *batch) error {
	for keys, rows := b.keys, b.rows; len(keys) > 0; {
		response, err := im.Send(Request{im.Options, keys})
		if err != nil {
			return err
		}
		var nextKeys []wire.ImportKey
		var nextRows []int
		for i, r := range response.Results[:min(len(keys), len(response.Results))] {
			if r.Status == wire.ImportDeferred {
				nextKeys, nextRows = append(nextKeys, keys[i]), append(nextRows, rows[i])
			} else {
				b.results[rows[i]].ImportResult = r
			}
		}
		if len(response.Results) != len(keys) || len(nextKeys) == len(keys) {
			return errors.New("the response does not have a result for the keys: is this a Grove server?")
		}
		b.response, keys, rows = response, nextKeys, nextRows
	}
	return nil
}

// add counts the rows of a batch and returns their results. After a failed request, some have none.
func (s *Summary) add(b *batch) (results []Result) {
	counts := map[wire.ImportStatus]*int{
		wire.ImportNew: &s.New, wire.ImportExisting: &s.Existing, wire.ImportEnded: &s.Ended,
		wire.ImportExpired: &s.Expired, wire.ImportInvalid: &s.Invalid, Inactive: &s.Inactive,
	}
	for _, r := range b.results {
		if count := counts[r.Status]; count != nil {
			*count++
			results = append(results, r)
		}
	}
	s.Rows += len(results)
	for i, row := range b.rows {
		if b.results[row].Status == wire.ImportNew && b.keys[i].Expires == "" {
			s.WithoutExpiry, s.DefaultExpiry = s.WithoutExpiry+1, b.response.DefaultExpiry
		}
	}
	if b.response.Policies != nil {
		s.Policies = b.response.Policies
	}
	return results
}
