package plugin

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// MemoryStorage is a Storage that lasts as long as its value, for probes and tests. The zero value is empty.
type MemoryStorage struct{ entries sync.Map }

// Get implements Storage.
func (m *MemoryStorage) Get(_ context.Context, key string) ([]byte, bool, error) {
	stored, found := m.entries.Load(key)
	value, _ := stored.([]byte)
	return value, found, nil
}

// Put implements Storage.
func (m *MemoryStorage) Put(_ context.Context, key string, value []byte) error {
	m.entries.Store(key, value)
	return nil
}

// Delete implements Storage.
func (m *MemoryStorage) Delete(_ context.Context, key string) error {
	m.entries.Delete(key)
	return nil
}

// List implements Storage.
func (m *MemoryStorage) List(_ context.Context, prefix, after string, limit int) ([]string, error) {
	var names []string
	for key := range m.entries.Range {
		if rest, ok := strings.CutPrefix(key.(string), prefix); ok {
			if name := strings.SplitAfterN(rest, "/", 2)[0]; name > after {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	if names = slices.Compact(names); limit > 0 {
		names = names[:min(limit, len(names))]
	}
	return names, nil
}
