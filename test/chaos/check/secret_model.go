package check

import (
	"net/http"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/tokengrove/grove/test/chaos/history"
)

// secret is a secret of the model. Its first value stands for its history. Version 0 means that it
// does not exist.
type secret struct {
	version      int32
	value, first uint64
}

// group holds the secrets of a group, by folder and name.
type group [history.GroupFolders][history.FolderSecrets]secret

// groupState is a group in the cluster and in the latest backup.
type groupState struct{ live, backup group }

// secretStep is the input of secretModel.
type secretStep struct {
	op *history.Operation
	// blind is set if the operation takes effect as the model says, whatever its answer was.
	blind bool
}

// secretModel is the sequential behavior of a group. Each operation on a folder is one step, so no
// order explains a folder that was seen half moved.
var secretModel = porcupine.Model{
	Init: func() any { return groupState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, step := state.(groupState), input.(secretStep)
		switch o := step.op; o.Kind {
		case history.Save:
			s.backup = s.live
		case history.Restore:
			s.live = s.backup
		default:
			refusal, answer := s.live.apply(o.Kind, o.Request.Secret)
			return step.blind || refusal == refusalOf(o) && answer == o.Answer.Secret, s
		}
		return true, s
	},
}

// refusalOf returns the status of a refused operation, and 0 for any other.
func refusalOf(o *history.Operation) int32 {
	if o.Outcome != history.Refused {
		return 0
	}
	return o.Answer.Status
}

// apply carries out an operation. It returns the status of its refusal, or 0 and the answer.
func (g *group) apply(kind history.Kind, q history.SecretRequest) (refusal int32, a history.SecretAnswer) {
	s := &g[q.Folder][q.Name]
	switch kind {
	case history.WriteSecret:
		if q.Conditional && q.CAS != s.version {
			return http.StatusBadRequest, a
		}
		if s.version, s.value = s.version+1, q.Value; s.version == 1 {
			s.first = q.Value
		}
		return 0, history.SecretAnswer{Version: s.version}
	case history.ReadSecret:
		if s.version == 0 {
			return http.StatusNotFound, a
		}
		if q.First {
			return 0, history.SecretAnswer{Version: 1, Value: s.first}
		}
		return 0, history.SecretAnswer{Version: s.version, Value: s.value}
	case history.ListSecrets:
		if a.Keys = g.keys(); a.Keys == "" {
			return http.StatusNotFound, a
		}
		return 0, a
	}
	return g.changeFolder(kind, q)
}

func (g *group) keys() string {
	var keys []string
	for folder := range g {
		for name, s := range g[folder] {
			if s.version > 0 {
				keys = append(keys, history.SecretPath(uint8(folder), uint8(name)))
			}
		}
	}
	return strings.Join(keys, " ")
}

// changeFolder moves, copies or deletes all secrets of a folder, or none.
func (g *group) changeFolder(kind history.Kind, q history.SecretRequest) (refusal int32, a history.SecretAnswer) {
	changed := *g
	for name, s := range g[q.Folder] {
		if s.version == 0 {
			continue
		}
		a.Count++
		if kind != history.DeleteFolder {
			if g[q.To][name].version > 0 {
				return http.StatusConflict, history.SecretAnswer{}
			}
			changed[q.To][name] = s
		}
		if kind != history.CopyFolder {
			changed[q.Folder][name] = secret{}
		}
	}
	if a.Count == 0 {
		return http.StatusNotFound, a
	}
	*g = changed
	return 0, a
}
