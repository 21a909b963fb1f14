package wrapping

import "github.com/tokengrove/grove/fsm/internal/cubbyhole"

func (h *CubbyholeStore) Table() *cubbyhole.Table { return &h.table }
