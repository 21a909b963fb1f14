// Command replay applies the logs in a folder, and prints digests of all that the state machine makes of
// them. Two builds behave alike on these logs if they print the same; scripts/same-state compares them.
//
//	replay FOLDER
//
// Each file is a CBOR array of log entries. The output has a line for each file, and then one for each
// kind of command. The program uses only released names, so it also compiles in earlier trees.
package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// The numbers of entries between two state hashes, and between two snapshots. The end of a log has both.
const hashEvery, snapshotEvery = 25, 100

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: replay FOLDER")
	}
	files, err := os.ReadDir(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	counts := commandCounts{}
	for _, f := range files {
		line, err := replayFile(filepath.Join(os.Args[1], f.Name()), counts)
		if err != nil {
			log.Fatalf("%s: %v", f.Name(), err)
		}
		fmt.Println("log", f.Name(), line)
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		fmt.Println("command", name, "accepted", counts[name].accepted, "refused", counts[name].refused)
	}
}

// replayFile returns the digests of one log. They include a restore to the moment in its middle.
func replayFile(name string, counts commandCounts) (string, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	var entries [][]byte
	if err := cbor.Unmarshal(content, &entries); err != nil {
		return "", err
	}
	m, results, hashes, snapshots := fsm.New(), sha256.New(), sha256.New(), sha256.New()
	var rewind *fsm.Rewind
	for i, entry := range entries {
		rs, err := m.Apply(uint64(i+1), entry)
		if err != nil {
			return "", err
		}
		encoded, err := fsm.AppendResults(nil, rs)
		results.Write(encoded)
		for _, e := range m.Events() {
			fmt.Fprintln(results, e.Type, e.Cause, e.More, e.Detail)
		}
		err = errors.Join(err, counts.add(entry, rs))
		left := len(entries) - 1 - i
		if left%hashEvery == 0 {
			err = errors.Join(err, snapshot.WriteRows(hashes, m.Freeze())) // the input of snapshot.Digest
		}
		if left%snapshotEvery == 0 {
			err = errors.Join(err, snapshot.Write(snapshots, m.Freeze()))
		}
		if err == nil && i == len(entries)/2 {
			rewind, err = fsm.NewRewind(m, fsm.RewindConfig{})
		}
		if err != nil {
			return "", fmt.Errorf("entry %d: %w", i+1, err)
		}
	}
	if rewind == nil {
		return "", errors.New("the log is empty")
	}
	restored, _, _, err := rewind.Merge()
	if err != nil {
		return "", err
	}
	restoredHash, err := snapshot.Digest(restored.Freeze())
	return fmt.Sprintf("entries %d results %.12x hashes %.12x snapshots %.12x restore %.12x",
		len(entries), results.Sum(nil), hashes.Sum(nil), snapshots.Sum(nil), restoredHash[:]), err
}

// commandCounts counts the results by the type of the command, and by those of its wrappers.
type commandCounts map[string]struct{ accepted, refused int }

func (counts commandCounts) add(entry []byte, results []fsm.Result) error {
	e, err := fsm.DecodeEntry(entry)
	if err != nil {
		return err
	}
	for _, g := range e.Groups {
		for _, item := range g.Items {
			c, err := fsm.DecodeCommand(item.Kind, item.Body)
			if err != nil {
				return err
			}
			counts.addCommand(c, results[0].Code == 0 && !results[0].Stale)
			results = results[1:]
		}
	}
	return nil
}

func (counts commandCounts) addCommand(c fsm.Command, accepted bool) {
	name := fmt.Sprintf("%T", c)
	n := counts[name]
	if accepted {
		n.accepted++
	} else {
		n.refused++
	}
	counts[name] = n
	if w, ok := c.(interface{ Wrapped() fsm.Command }); ok && w.Wrapped() != nil {
		counts.addCommand(w.Wrapped(), accepted)
	}
}
