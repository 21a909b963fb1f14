package kvapi

import (
	"cmp"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var listFields = engine.PageFields.With(engine.Fields{"recursive": engine.Boolean, "scan": engine.Boolean})

const (
	// nameBytes is the memory of a listed name besides its text.
	nameBytes = 40
	// rowsPerStep is the number of names or versions that make a step of request.Pacer.Pace.
	rowsPerStep = 32
)

// lister collects one page of a list.
type lister struct {
	rq       *request.Context
	table    kv.Table
	folder   fsm.SecretPath
	detailed bool
	singles  *singleRequests // nil for a plain list of one folder
	names    []string
	reserved int64 // the memory of the response
}

func listNames(rq *request.Context) (*wire.Response, error) {
	l := &lister{rq: rq}
	if err := l.collect(); err != nil {
		return nil, err
	}
	if err := l.finish(); err != nil {
		return nil, err
	}
	return wire.List(l.names, fsm.SecretsMountType)
}

// listWithMetadata adds the metadata of each secret to a list. Those of a folder are empty, and so
// are those that the caller may not read.
func listWithMetadata(rq *request.Context) (*wire.Response, error) {
	l := &lister{rq: rq, detailed: true}
	if err := l.collect(); err != nil {
		return nil, err
	}
	info, withheld := make(map[string]any, len(l.names)), false
	for _, name := range l.names {
		p := fsm.SecretPath{Mount: l.folder.Mount, UUID: l.folder.UUID, Name: l.folder.Name + name}
		s, exists := l.table.Secret(p.Name)
		if info[name] = struct{}{}; !exists || !l.revealsMetadata(acl.Read, name) {
			withheld = withheld || exists
			continue
		}
		l.reserved += metadataBytes(&s)
		err := rq.Memory().Reserve(l.reserved)
		if err == nil {
			info[name], err = showMetadata(rq, l.table, &p, &s)
		}
		if err != nil {
			return nil, err
		}
	}
	if withheld {
		rq.Warn("key_info is empty for the secrets whose metadata this token may not read")
	}
	if err := l.finish(); err != nil {
		return nil, err
	}
	return dataResponse(map[string]any{"keys": l.names, "key_info": info}), nil
}

// collect finds the names that the request lists.
func (l *lister) collect() (err error) {
	rq := l.rq
	if l.table, err = tableOf(rq); err != nil {
		return err
	}
	l.folder = pathOf(rq)
	list, walk, omitted := l.table.List, folderWalk{mayList: l.mayList}, false
	recursive := rq.Fields.Boolean("recursive") || rq.Fields.Boolean("scan")
	if recursive {
		list = l.table.ListRecursively
	}
	if recursive || l.detailed {
		l.singles = newSingleRequests(rq)
	}
	if l.detailed && !l.revealsMetadata(acl.List, "") {
		return cmp.Or(l.singles.err, missingRight(acl.List, l.metadataPath("")))
	}
	seen := 0
	limit, _ := paging.Vault.Read(rq.Fields)
	list(l.folder.Name, rq.Fields.Text("after"), func(name string) bool {
		if seen++; seen%rowsPerStep == 0 {
			err = cmp.Or(rq.Pacer().Pace(), rq.Memory().Reserve(l.reserved))
		}
		if recursive && walk.firstDenied(name) != "" {
			omitted = true
			return err == nil && l.singles.err == nil
		}
		l.names, l.reserved = append(l.names, name), l.reserved+int64(len(name))+nameBytes
		return err == nil && len(l.names) < limit
	})
	if omitted {
		rq.Warn("the list omits the secrets in folders that this token may not list")
	}
	return err
}

// finish counts the list against the rate limits of the paths that it has read. An empty page is a 404.
func (l *lister) finish() error {
	if r := l.singles; r != nil {
		if r.err != nil {
			return r.err
		}
		if err := l.rq.Meter().CountRates(&r.rates); err != nil {
			return err
		}
	}
	if len(l.names) == 0 {
		return apierror.ErrNotFound
	}
	return nil
}

// mayList reports whether the caller could send the same list for a relative folder.
func (l *lister) mayList(folder string) bool {
	r := l.rq.ACLRequest(listRoute)
	r.Path += folder
	if !l.singles.proceed() || !l.singles.acl.Allowed(r).Allowed || l.detailed && !l.revealsMetadata(acl.List, folder) {
		return false
	}
	l.singles.rates.Include(r.Path)
	return true
}

func (l *lister) metadataPath(name string) string {
	return strings.Join([]string{l.folder.Mount, metadataSection, l.folder.Name, name}, "")
}

// revealsMetadata reports whether a detailed list may show what op shows for a relative name below
// metadata/. If no rule covers that path, the author of the policy has granted the detailed list
// itself, which suffices as in OpenBao.
func (l *lister) revealsMetadata(op acl.Operation, name string) bool {
	r, rules := l.rq.ACLRequest(listRoute), l.singles.acl
	if r.Path = l.metadataPath(name); op == acl.Read {
		r.Op, r.Data, r.Decoder = op, nil, nil
	}
	if !l.singles.proceed() || rules.Withholds(r, l.singles.exact) {
		return false
	}
	l.singles.rates.Include(r.Path)
	return true
}
