package ui

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func (b *browser) waitFocusOn(text string) {
	b.t.Helper()
	b.waitFor(`document.activeElement.role === "treeitem" && document.activeElement.innerText.includes(` + jsLiteral(text) + `)`)
}

func TestDrawingHasFourColourings(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createTeams()
	b := s.browse(s.Root)
	b.open("/ui/trees")
	b.audit("trees")
	for colouring, entry := range map[string]string{
		"lifetime": "Under 1 hour\n3", "path": "auth/token/create\n8", "policy": "prod\n2", "use": "No use recorded",
	} {
		b.click("[value=" + colouring + "]")
		b.waitFor(`legend.innerText.includes(` + jsLiteral(entry) + `)`)
		b.waitFor(`legend.children.length ===
			Map.groupBy(document.querySelectorAll(".node"), (node) => getComputedStyle(node).borderLeftColor).size`)
	}
	b.open(withFilter("/ui/trees", paymentsFilter))
	b.waitText("token-job-2")
}

func TestDrawingLoadsBranchesByKeyboard(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	chain := s.createChain(s.Root, 5)
	var leaves []issued
	for i := range 23 {
		leaves = append(leaves, s.createChild(chain[4].id, obj{"display_name": fmt.Sprintf("leaf-%02d", i), "ttl": "1h"}))
	}
	b := s.browse(s.Root)
	b.open("/ui/trees/" + chain[0].accessor)
	b.waitLive()
	b.withElement(".node", "e.focus()")
	b.press(kb.End)
	b.waitFocusOn("level-3")
	b.press(kb.ArrowRight)
	b.waitText("20 more")
	b.press(kb.End + kb.Enter)
	b.waitFocusOn("leaf-03")
	b.press(kb.End + kb.Enter)
	b.waitFocusOn("leaf-20")
	b.audit("tree")

	s.api("POST", "auth/token/revoke-accessor", obj{"accessor": leaves[21].accessor})
	b.waitGone("leaf-21")
	b.waitText("26 descendants")
	b.waitFocusOn("leaf-20")

	b.press(kb.ArrowUp + kb.Enter)
	b.waitFocusOn("leaf-19")
	b.press(kb.ArrowLeft + kb.ArrowLeft)
	b.waitFor(`document.activeElement.ariaExpanded === "false" && !main.innerText.includes("leaf")`)
	b.waitFor(`document.querySelectorAll('[role=treeitem][tabindex="0"]').length === 1`)

	s.api("POST", "auth/token/revoke-accessor", obj{"accessor": chain[0].accessor})
	b.waitText("No live token")
	b.audit("token-ended")
}

func TestDrawingIsBoundedAndWorksWithoutScripts(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	chain := s.createChain(s.Root, 14)
	s.createChildren(chain[13].id, 30, func(int) obj { return obj{"ttl": "1h"} })
	u := s.signIn(s.Root)
	wide := u.get("/ui/trees/"+chain[13].accessor).want(200, "30 descendants", "Earlier ones", "level-4").wantNo("level-3")
	for path, want := range map[string]int{
		"/ui/trees": 4, wide.Path: 1 + 6, wide.linkTo("24 more"): 1 + 20, withFilter("/ui/trees", `display_name contains "level"`): 4,
	} {
		if got := strings.Count(u.get(path).want(200).Body, `class="node"`); got != want {
			t.Errorf("%s draws %d tokens, want %d", path, got, want)
		}
	}
}
