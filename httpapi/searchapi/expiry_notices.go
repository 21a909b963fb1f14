package searchapi

import (
	"cmp"
	"maps"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/webhook"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var noticeFeature = request.Feature{Name: "a notice", Since: fsm.FilterVersion}

var certificateNoticeFeature = request.Feature{Name: "a notice of certificates", Since: fsm.CertificateVersion}

// tokenSubject is the default subject of a notice, which the state stores as "".
const tokenSubject = "tokens"

func noticeRoutes() []request.Route {
	fields := webhook.ReceiverFields().With(NoticeSchema.Kinds())
	return []request.Route{
		{Path: "sys/grove/notices/", Entrance: request.BySudo, Ops: request.Ops{acl.List: request.Read(listNotices)}},
		{Path: "sys/grove/notices/{name}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readNotice),
			acl.Update: request.Write(fields, writeNotice).Needs(noticeFeature),
			acl.Delete: request.Write(nil, deleteNotice).Needs(noticeFeature),
		}},
	}
}

func currentNotices(rq *request.Context) (ns fsm.Notices) {
	rq.Cluster().View(func(v fsm.ClusterView) { ns = v.Notices() })
	return ns
}

func listNotices(rq *request.Context) (*wire.Response, error) {
	var names []string
	for name := range currentNotices(rq).All {
		names = append(names, name)
	}
	return wire.List(names, "system")
}

func readNotice(rq *request.Context) (*wire.Response, error) {
	n, exists := currentNotices(rq).Get(rq.Fields.Text("name"))
	if !exists {
		return nil, apierror.ErrNotFound
	}
	receiver, err := openReceiver(rq, &n.Notice)
	if err != nil {
		return nil, err
	}
	data := map[string]any{
		"name": n.Name, "filter": n.Filter, "before": wire.Seconds(n.Before), "sent": n.Sent, "last_error": n.LastError,
	}
	data["subject"], data["mount"] = cmp.Or(n.Certificates.Subject, tokenSubject), n.Certificates.Mount
	data["role"], data["certificate_name"] = n.Certificates.Role, n.Certificates.Name
	maps.Copy(data, receiver.Data())
	if n.Filter != "" {
		warnOfOriginalDialect(rq, "notice", n.Name, n.Dialect)
	}
	return wire.System(data), nil
}

func openReceiver(rq *request.Context, n *fsm.Notice) (*webhook.Receiver, error) {
	if rq.Node.Keys == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	return webhook.OpenReceiver(rq.Node.Keys, n.Name, n.Receiver)
}

// writeNotice creates a notice or changes the given fields. It returns a generated secret this one
// time.
func writeNotice(rq *request.Context) (*wire.Response, error) {
	n, _ := currentNotices(rq).Get(rq.Fields.Text("name"))
	generated, err := updateNotice(rq, &n.Notice)
	if err != nil {
		return nil, err
	}
	if n.Receiver == nil && !rq.IsAudited() {
		rq.Warn("the notice has no url, and no audit device is enabled: nothing is announced until there is one")
	}
	c := &fsm.PutNotice{Caller: rq.CommandCaller(), Notice: n.Notice}
	if generated == "" {
		return nil, rq.Commit(c)
	}
	return rq.CommitAndRespond(c, wire.System(map[string]any{"secret": generated}))
}

// updateNotice sets the fields of the request in n, and returns the secret if it generates one.
func updateNotice(rq *request.Context, n *fsm.Notice) (generated string, err error) {
	n.Name = rq.Fields.Text("name")
	if rq.Fields.Has("filter") { // otherwise the stored filter keeps its dialect
		f, err := rq.Selection().Filter()
		if err != nil {
			return "", err
		}
		n.Filter, n.Dialect = f.String(), f.Dialect()
	}
	if text := rq.Fields.Text("before"); rq.Fields.Has("before") {
		if n.Before, err = filter.ParseDuration(text); err != nil {
			return "", apierror.BadRequest("before %q: %v", text, err)
		}
	}
	if err := updateNoticeSubject(rq, &n.Certificates); err != nil {
		return "", err
	}
	receiver, err := openReceiver(rq, n)
	if err != nil {
		return "", err
	}
	if generated, err = receiver.Update(rq.Fields, rq.Node.Rand); err != nil {
		return "", err
	}
	n.Receiver, err = receiver.Seal(rq.Node.Keys, n.Name)
	return generated, err
}

// updateNoticeSubject sets the fields that select certificates or issuers. Apply refuses those that do
// not fit the subject.
func updateNoticeSubject(rq *request.Context, c *fsm.NoticeCertificates) error {
	engine.Set(rq.Fields, "subject", &c.Subject)
	engine.Set(rq.Fields, "role", &c.Role)
	engine.Set(rq.Fields, "certificate_name", &c.Name)
	if c.Subject == tokenSubject {
		c.Subject = ""
	}
	if path := strings.Trim(rq.Fields.Text("mount"), "/"); path != "" {
		c.Mount = path + "/"
		warnUnlessCertificateMount(rq, c.Mount)
	} else if rq.Fields.Has("mount") {
		c.Mount = ""
	}
	if c.Subject == fsm.NoticeOfIssuers && c.Role != "" {
		return apierror.BadRequest("issuers have no role: leave role empty, or use the subject certificates")
	}
	if *c == (fsm.NoticeCertificates{}) {
		return nil
	}
	return certificateNoticeFeature.Check(rq.Node)
}

// warnUnlessCertificateMount does not judge the engine of an embedding program, which has no type name.
func warnUnlessCertificateMount(rq *request.Context, path string) {
	mt := rq.Scope().MountOf(path)
	switch t := rq.Node.Engines.Of(&mt); {
	case mt.Path != path:
		rq.Warn("no secrets engine is mounted at %.128q, so nothing is announced until there is one", path)
	case t == nil || t.Match != nil || t.MountType.Name != "" && !t.MountType.Certificates:
		rq.Warn("the mount %.128q has the type %s and stores no certificates, so nothing is announced: "+
			"name a mount of the type pki or ssh", path, mt.Type)
	}
}

func deleteNotice(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteNotice{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}
