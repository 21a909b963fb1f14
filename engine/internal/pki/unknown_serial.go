package pki

import (
	"encoding/binary"
	"math/big"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
)

// dateTolerance covers the backdating of certificates, and the differences between the clocks of nodes.
const dateTolerance = time.Minute

// mayHaveExpired reports whether an unknown serial number can be that of an expired certificate of the
// mount. Vault's numbers are random, so some are shorter than storedSerialBytes.
func (a *authority) mayHaveExpired(rq *engine.Request, serial engine.Serial) bool {
	hasSerial := func(i *issuer) bool { return engine.SerialOf(i.cert.SerialNumber) == serial && !isExpired(rq, i.cert) }
	switch {
	case len(serial) <= unstoredSerialBytes, len(serial) > storedSerialBytes:
		return false
	case len(a.Issuers) == 0, slices.ContainsFunc(a.Issuers, hasSerial):
		return false
	case !a.mayHaveSignedElsewhere(rq) && !a.mayHaveDrawn(rq, serial):
		return false
	}
	return !isTruncated(rq, serial) && !resemblesStored(rq, serial) && !certlife.HasSerialInAnyMount(rq, serial)
}

// mayHaveSignedElsewhere reports whether an issuer is older than its key in this mount, as after a
// migration. Its certificates can then have the serial numbers of another program.
func (a *authority) mayHaveSignedElsewhere(rq *engine.Request) bool {
	return len(a.Keys) == 0 || slices.ContainsFunc(a.Issuers, func(i *issuer) bool {
		return i.key != nil && i.cert.NotBefore.Before(rq.Time(i.key.Added).Add(-dateTolerance))
	})
}

// mayHaveDrawn reports whether a serial number has the form of setSerial, with a time at which the
// mount had a key. The mount must have one.
func (a *authority) mayHaveDrawn(rq *engine.Request, serial engine.Serial) bool {
	if len(serial) != storedSerialBytes {
		return false
	}
	start := []byte("\x00\x00" + serial[:serialTimeBytes])
	start[2] ^= serialLeadingBit
	drawn := time.UnixMilli(int64(binary.BigEndian.Uint64(start)))
	return drawn.After(rq.Time(a.Keys[0].Added).Add(-dateTolerance)) && drawn.Before(rq.RealNow().Add(dateTolerance))
}

// isTruncated reports whether a stored serial number starts with the hexadecimal digits of serial.
func isTruncated(rq *engine.Request, serial engine.Serial) bool {
	start := serial.Int()
	for lost := uint(4); start.BitLen()+int(lost) <= 8*storedSerialBytes; lost += 4 {
		before := new(big.Int).Sub(new(big.Int).Lsh(start, lost), big.NewInt(1))
		next := rq.Certificates.Serials(engine.SerialOf(before), 1)
		if len(next) > 0 && new(big.Int).Rsh(next[0].Int(), lost).Cmp(start) == 0 {
			return true
		}
	}
	return false
}

const (
	// maxSerialsPerMillisecond bounds the stored numbers that resemblesStored compares.
	maxSerialsPerMillisecond = 256
	// maxMistypedBytes leaves so many equal random bytes that two real numbers never resemble each other.
	maxMistypedBytes = 6
)

// resemblesStored reports whether serial is a stored number with one wrong byte in its time, or with a
// few wrong bytes after it.
func resemblesStored(rq *engine.Request, serial engine.Serial) bool {
	for _, stored := range rq.Certificates.Serials(serial[:serialTimeBytes], maxSerialsPerMillisecond) {
		if len(stored) == len(serial) && differingBytes(stored, serial) <= maxMistypedBytes {
			return true
		}
	}
	for at := range serialTimeBytes {
		corrected := []byte(serial)
		for b := range 256 {
			corrected[at] = byte(b)
			if _, found := rq.Certificates.Find(engine.Serial(corrected)); found {
				return true
			}
		}
	}
	return false
}

func differingBytes(a, b engine.Serial) (n int) {
	for at := range len(a) {
		if a[at] != b[at] {
			n++
		}
	}
	return n
}
