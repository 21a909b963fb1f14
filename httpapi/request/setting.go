package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
)

// Settings returns the built-in configuration of the local replica.
func (s ScopeReader) Settings() (t setting.Table) {
	s.View(func(v fsm.ScopeView) { t = v.Settings() })
	return t
}

// PutSetting proposes a value, or the deletion of key if value is empty. The request starts over if
// one of reads has changed.
func (rq *Context) PutSetting(key string, value []byte, reads ...setting.Read) error {
	if err := (Feature{Name: rq.Path, Since: fsm.FilterVersion}).Check(rq.Node); err != nil {
		return err
	}
	return rq.Commit(&fsm.PutSetting{
		Caller: rq.CommandCaller(), Entry: setting.Entry{Key: key, Value: value}, Reads: reads,
	})
}
