package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
)

// bbolt has checksums only for its two meta pages. On any other damaged page it panics in its own
// goroutine, or loops until memory is exhausted. A database is therefore checked before bbolt opens
// it. All numbers are little endian.
//
//	page:   | id 8 | flags 2 | count 2 | overflow 4 | elements … keys and values …
//	meta:   | magic 4 | version 4 | page size 4 | flags 4 | root 8 | sequence 8 |
//	        | free list 8 | pages 8 | transaction 8 | FNV-1a 8 |
//	branch: | position 4 | key size 4 | page 8 |
//	leaf:   | flags 4 | position 4 | key size 4 | value size 4 |
//
// A position is relative to its element. A leaf element with flag 1 is a bucket. Its value begins
// with the ID of the bucket's root page; if that is 0, the page is stored inline in the value.
const (
	boltMagic    = 0xed0cdaed
	boltHeader   = 16
	boltElement  = 16
	boltMetaSize = 56 // without the checksum

	branchFlag   = 0x01
	leafFlag     = 0x02
	freelistFlag = 0x10
	noFreelist   = ^uint64(0)
)

// boltChecker verifies the page structure of one database.
type boltChecker struct {
	b        []byte
	pageSize uint64
	pages    uint64          // number of pages
	seen     map[uint64]bool // pages referenced so far
}

// checkBolt returns an error that wraps ErrDamaged if a bolt database is malformed. A missing or
// empty file is a new database.
func checkBolt(name string) error {
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(b) == 0 {
		return nil
	}
	if err := newBoltChecker(b).check(); err != nil {
		return fmt.Errorf("%s: %w: %v", name, ErrDamaged, err)
	}
	return nil
}

func newBoltChecker(b []byte) *boltChecker {
	return &boltChecker{b: b, seen: map[uint64]bool{0: true, 1: true}}
}

func (c *boltChecker) check() error {
	meta := c.findMeta()
	if meta == nil {
		return errors.New("neither of its meta pages is valid")
	}
	c.pages = binary.LittleEndian.Uint64(meta[40:])
	if c.pages > uint64(len(c.b))/c.pageSize {
		return fmt.Errorf("it has %d bytes, and should have %d pages of %d", len(c.b), c.pages, c.pageSize)
	}
	if err := c.checkTree(binary.LittleEndian.Uint64(meta[16:]), nil, nil); err != nil {
		return err
	}
	if id := binary.LittleEndian.Uint64(meta[32:]); id != noFreelist {
		return c.checkFreelist(id)
	}
	return nil
}

// findMeta returns the valid meta page of the latest transaction, nil if there is none.
func (c *boltChecker) findMeta() (latest []byte) {
	for _, size := range []uint64{uint64(os.Getpagesize()), 4096} {
		for at := uint64(0); at <= size; at += size {
			if at+boltHeader+boltMetaSize+8 > uint64(len(c.b)) {
				continue
			}
			m := c.b[at+boltHeader:][:boltMetaSize+8]
			sum := fnv.New64a()
			sum.Write(m[:boltMetaSize])
			valid := binary.LittleEndian.Uint32(m) == boltMagic && uint64(binary.LittleEndian.Uint32(m[8:])) == size &&
				binary.LittleEndian.Uint64(m[boltMetaSize:]) == sum.Sum64()
			if valid && (latest == nil ||
				binary.LittleEndian.Uint64(m[48:]) > binary.LittleEndian.Uint64(latest[48:])) {
				latest, c.pageSize = m, size
			}
		}
	}
	return latest
}

// readPage returns a page together with its overflow pages. It fails if one of them has been
// referenced before.
func (c *boltChecker) readPage(id uint64) ([]byte, error) {
	if id >= c.pages {
		return nil, fmt.Errorf("page %d does not exist", id)
	}
	p := c.b[id*c.pageSize:]
	more := uint64(binary.LittleEndian.Uint32(p[12:]))
	if binary.LittleEndian.Uint64(p) != id || id+more >= c.pages {
		return nil, fmt.Errorf("page %d is damaged", id)
	}
	for i := id; i <= id+more; i++ {
		if c.seen[i] {
			return nil, fmt.Errorf("page %d is used twice", i)
		}
		c.seen[i] = true
	}
	return p[:(1+more)*c.pageSize], nil
}

// checkTree checks a page and its descendants. Their keys must be in the range [least, limit). A
// nil limit means no upper bound.
func (c *boltChecker) checkTree(id uint64, least, limit []byte) error {
	p, err := c.readPage(id)
	if err == nil {
		err = c.checkElements(p, least, limit)
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

func (c *boltChecker) checkElements(p, least, limit []byte) error {
	flags := binary.LittleEndian.Uint16(p[8:])
	count := int(binary.LittleEndian.Uint16(p[10:]))
	knownKind := flags == branchFlag || flags == leafFlag
	emptyBranch := flags == branchFlag && count == 0
	fitsPage := boltHeader+count*boltElement <= len(p)
	if !knownKind || emptyBranch || !fitsPage {
		return errors.New("damaged header")
	}
	var last []byte
	for i := range count {
		e := p[boltHeader+i*boltElement:]
		var position, keySize, valueSize uint32
		if flags == leafFlag {
			position = binary.LittleEndian.Uint32(e[4:])
			keySize = binary.LittleEndian.Uint32(e[8:])
			valueSize = binary.LittleEndian.Uint32(e[12:])
		} else {
			position = binary.LittleEndian.Uint32(e)
			keySize = binary.LittleEndian.Uint32(e[4:])
		}
		end := uint64(position) + uint64(keySize) + uint64(valueSize)
		if end > uint64(len(e)) {
			return errors.New("an element extends beyond the page")
		}
		key, value := e[position:][:keySize], e[position+keySize:end]
		belowRange := bytes.Compare(key, least) < 0
		aboveRange := limit != nil && bytes.Compare(key, limit) >= 0
		ascends := i == 0 || bytes.Compare(key, last) > 0
		if belowRange || aboveRange || !ascends {
			return errors.New("its keys are out of order")
		}
		last = key
		var err error
		switch elementFlags := binary.LittleEndian.Uint32(e); {
		case flags == branchFlag:
			err = c.checkTree(binary.LittleEndian.Uint64(e[8:]), key, c.nextKey(p, i, count, limit))
		case elementFlags == 1:
			err = c.checkBucket(value)
		case elementFlags != 0:
			err = errors.New("an element of an unknown kind")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// nextKey returns the key of element i+1 of a branch, or limit if i is the last element. It returns
// nil for a damaged element, which checkElements reports in its next iteration.
func (c *boltChecker) nextKey(p []byte, i, count int, limit []byte) []byte {
	if i+1 >= count {
		return limit
	}
	e := p[boltHeader+(i+1)*boltElement:]
	position, size := uint64(binary.LittleEndian.Uint32(e)), uint64(binary.LittleEndian.Uint32(e[4:]))
	if position+size > uint64(len(e)) {
		return nil
	}
	return e[position : position+size]
}

func (c *boltChecker) checkBucket(value []byte) error {
	if len(value) < boltHeader {
		return errors.New("a bucket without a root")
	}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		return c.checkTree(root, nil, nil)
	}
	if len(value) < 2*boltHeader {
		return errors.New("a bucket without a page")
	}
	return c.checkElements(value[boltHeader:], nil, nil)
}

// checkFreelist checks that no page is both free and in use.
func (c *boltChecker) checkFreelist(id uint64) error {
	p, err := c.readPage(id)
	if err != nil {
		return err
	}
	count, ids := uint64(binary.LittleEndian.Uint16(p[10:])), p[boltHeader:]
	if count == 0xffff { // the first element is the count
		count, ids = binary.LittleEndian.Uint64(ids), ids[8:]
	}
	if binary.LittleEndian.Uint16(p[8:]) != freelistFlag || count > uint64(len(ids)/8) {
		return errors.New("the list of free pages is damaged")
	}
	for i := range count {
		if free := binary.LittleEndian.Uint64(ids[8*i:]); free >= c.pages || c.seen[free] {
			return fmt.Errorf("page %d cannot be free", free)
		} else {
			c.seen[free] = true
		}
	}
	return nil
}
