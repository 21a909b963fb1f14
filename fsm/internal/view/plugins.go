package view

import (
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/internal/feature/plugincatalog"
)

// Plugins returns the catalog of external plugins. It is immutable, so it stays valid after its view.
func (v Scope) Plugins() catalog.Table { return plugincatalog.TableOf(v.m) }
