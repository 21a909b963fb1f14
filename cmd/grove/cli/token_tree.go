package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/xlab/treeprint"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/drawing"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// treeStats is the response of sys/grove/forest. It lists the largest branches instead of the top
// levels, because operators look for jobs that leak tokens and for the reach of a revocation.
type treeStats struct {
	Tokens   int64
	Trees    int64
	Branches []*branch // a parent comes before its children
}

// branch is a token and its descendants.
type branch struct {
	Accessor    string
	Children    int64
	DisplayName string     `json:"display_name"`
	FullName    string     `json:"full_name"`
	Label       string     // "" from an earlier release
	ExpireTime  *time.Time `json:"expire_time"`
	Parent      string     // the parent's accessor; "" if the parent is not listed
	Path        string
	Tokens      int64
	subBranches []*branch // listed children
}

func (b *branch) name() string { return cmp.Or(b.Label, b.FullName, b.DisplayName) }

// treeFlags are the flags of `grove token tree`.
type treeFlags struct {
	path, filter, plot string
	limit              int
}

func newTokenTree(env *process.Env) *cobra.Command {
	f := &treeFlags{}
	c := clientCommand(env, "tree [ACCESSOR]", "Show all token trees, or the descendants of one token",
		cobra.MaximumNArgs(1), f.run)
	c.Long = "Show the number of live tokens and the largest branches. An accessor limits the output to that token's " +
		"tree. -path and -filter limit it to the trees that the same revocation would revoke."
	fl := c.Flags()
	fl.StringVar(&f.path, "path", "", "only trees that were issued at this path or below it, such as auth/ci")
	fl.StringVar(&f.filter, "filter", "", filterUsage)
	fl.IntVar(&f.limit, "limit", 50, "number of branches to show; the largest are selected")
	fl.StringVar(&f.plot, "plot", "",
		"plot the branches in this .svg or .png file, with widths proportional to their token counts")
	return c
}

var accessorForm = lazyregexp.New(fmt.Sprintf(`^[0-9A-Za-z]{%d}$`, token.AccessorLength))

// accessorOf returns arg, or its accessor if arg is a token. Proxies log URLs, so a token must not
// appear in one. A custom token ID has no prefix, so arg is a token unless it matches accessorForm.
func (s *session) accessorOf(arg string) (string, error) {
	if accessorForm.MatchString(arg) {
		return arg, nil
	}
	a, err := s.put("looking up token", "auth/token/lookup", map[string]any{"token": arg})
	if err != nil {
		return "", err
	}
	accessor, _ := a.Data()["accessor"].(string)
	return accessor, nil
}

func (f *treeFlags) run(s *session, args []string) error {
	query, err := f.query(s, args)
	if err != nil {
		return err
	}
	var picture *drawing.File
	if f.plot != "" {
		if picture, err = drawing.New(f.plot); err != nil {
			return err
		}
	}
	a, err := s.getWithQuery("reading the token trees", "sys/grove/forest", query)
	if err != nil {
		return err
	}
	if f.filter != "" && a.Data()["filter"] == nil {
		return process.Exit(2, errors.New("this server is too old for -filter: upgrade it"))
	}
	v, err := parseTreeStats(a)
	if err != nil {
		return err
	}
	if picture != nil {
		if err := v.draw(picture); err != nil {
			return err
		}
	}
	if !s.print.ForHumans() {
		return s.print.Response(a)
	}
	if s.print.Width > 0 {
		return s.print.Lines(v.table(s.print.Width, time.Now())...)
	}
	_, err = fmt.Fprint(s.env.Stdout, v.text())
	return err
}

func (f *treeFlags) query(s *session, args []string) (url.Values, error) {
	query := url.Values{"limit": {strconv.Itoa(f.limit)}}
	switch {
	case f.filter != "" && (f.path != "" || tokenArg(args) != ""):
		return nil, errors.New("-filter cannot be combined with -path or an accessor")
	case f.filter != "":
		text, err := s.withoutTokens(f.filter)
		if err != nil {
			return nil, err
		}
		query.Set("filter", text)
	case f.path != "" && tokenArg(args) != "":
		return nil, errors.New("-path cannot be combined with an accessor")
	case f.path != "":
		query.Set("path", f.path)
	case tokenArg(args) != "":
		accessor, err := s.accessorOf(tokenArg(args))
		if err != nil {
			return nil, err
		}
		query.Set("accessor", accessor)
	}
	return query, nil
}

// parseTreeStats decodes a response and links each branch to its parent.
func parseTreeStats(a *client.Response) (*treeStats, error) {
	var body struct{ Data treeStats }
	if err := json.Unmarshal(a.Body, &body); err != nil {
		return nil, fmt.Errorf("decoding the response: %w", err)
	}
	known := map[string]*branch{}
	for _, b := range body.Data.Branches {
		known[b.Accessor] = b
		if p := known[b.Parent]; p != nil {
			p.subBranches = append(p.subBranches, b)
		}
	}
	return &body.Data, nil
}

// roots are the branches whose parents are not shown.
func (v *treeStats) roots() (tops []*branch) {
	for _, b := range v.Branches {
		if b.Parent == "" {
			tops = append(tops, b)
		}
	}
	return tops
}

func (v *treeStats) title() string {
	return pluralize(v.Tokens, "token") + " in " + pluralize(v.Trees, "tree")
}

// text renders the branches as a text tree.
func (v *treeStats) text() string {
	root := treeprint.NewWithRoot(output.EscapeControls(v.title()))
	addBranches(root, v.roots(), v.Trees, v.Tokens)
	return root.String()
}

// addBranches adds bs to t recursively and summarizes their unlisted siblings. all and tokens are
// the total numbers of branches and tokens below t.
func addBranches(t treeprint.Tree, bs []*branch, all, tokens int64) {
	for _, b := range bs {
		addBranches(t.AddBranch(output.SingleLine(b.String())), b.subBranches, b.Children, b.Tokens-1)
		all, tokens = all-1, tokens-b.Tokens
	}
	switch {
	case all <= 0:
	case tokens == all:
		t.AddNode(fmt.Sprintf("… and %d more", all))
	default:
		t.AddNode(fmt.Sprintf("… and %d more with %d tokens", all, tokens))
	}
}

// String describes the token at the top of the branch.
func (b *branch) String() string {
	until := ""
	if b.ExpireTime != nil {
		until = ", until " + b.ExpireTime.Format(time.RFC3339)
	}
	return fmt.Sprintf("%s: %s, from %s%s  %s", b.name(), pluralize(b.Tokens, "token"), b.Path, until, b.Accessor)
}

func pluralize(n int64, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprint(n, " ", what)
}
