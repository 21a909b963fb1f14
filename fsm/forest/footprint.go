package forest

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
)

// Estimated memory of a token with its entries in all indexes, and of a set of properties and a
// source path without their texts.
const (
	tokenBytes      = 200
	propertiesBytes = 56
	pathBytes       = 64
)

// Footprint returns the estimated memory of all tokens, including dead ones that are not reclaimed.
// Shared properties and paths count once. A new deadline does not change it.
func (f *Forest) Footprint() int {
	return f.Len()*tokenBytes + (f.properties.count+f.origins.texts.count)*propertiesBytes + f.paths.count*pathBytes +
		footprint.Text(f.properties.textBytes+f.origins.texts.textBytes+f.paths.textBytes)
}

// size returns the estimated memory of an index, which may be nil. An offset has 4 bytes and counts
// as 8, because the lists grow by doubling.
func (x *propertyIndex) size() int {
	const indexBytes, offsetBytes = 80, 8
	if x == nil {
		return 0
	}
	return indexBytes + offsetBytes*(len(x.policies)+len(x.meta))
}

// checkFootprint verifies the counters of Footprint.
func (f *Forest) checkFootprint() error {
	var properties, paths int
	for i := range allItems(&f.properties.arena) {
		p := f.properties.at(i)
		properties += len(p.text) + p.index.size()
	}
	for i := range allItems(&f.paths.arena) {
		paths += len(f.paths.at(i).name)
	}
	if properties != f.properties.textBytes || paths != f.paths.textBytes {
		return fmt.Errorf("properties have %d bytes and paths %d, counted %d and %d",
			properties, paths, f.properties.textBytes, f.paths.textBytes)
	}
	return nil
}
