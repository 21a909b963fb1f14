package ui

import (
	"flag"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/tokengrove/grove/test/poll"
)

var forestSize = flag.Int("tokens", 0, "run TestFindAndRevokeOnAFollower with this many tokens in three processes, and measure all pages")

const leakedFilter = `meta.ticket == "leak-7"`

// TestFindAndRevokeOnAFollower follows an operator from sign-in to a revocation, which a second
// browser observes. It prints times, and leaves their judgement to the reader.
func TestFindAndRevokeOnAFollower(t *testing.T) {
	t.Parallel()
	s := startThreeNodes(t)
	operator, observer := s.browse(""), s.browse("")
	costlyPages := s.fillForest(max(*forestSize, 20))
	leaked := s.createChild(s.Root, obj{"display_name": "leaked", "meta": obj{"ticket": "leak-7"}})
	s.createChain(leaked.id, 2)
	s.useFollower()
	for _, b := range []*browser{operator, observer} {
		b.url = s.URL
		b.submitToken(s.Root)
	}
	observer.open(withFilter("/ui/tokens", leakedFilter))
	observer.waitLive()
	row := "#row-" + leaked.accessor
	observer.withElement(row, `new MutationObserver(() => { if (!e.isConnected) window.removedAt ??= Date.now() })
		.observe(document.body, {childList: true, subtree: true})`)

	operator.fill("#filter", leakedFilter)
	operator.followAndTime("search by metadata", "#search", "token-leaked")
	for i := 0; i < 4 && *forestSize > 0; i++ {
		operator.followAndTime("the same search", "#search", "token-leaked")
	}
	operator.followAndTime("tree", row+" .tree-link", "token-level-1")
	operator.followAndTime("dry run", "#revoke", "Tokens by policy")
	confirmedAt := operator.confirmRevocation(leaked.accessor)
	observer.waitFor(`window.removedAt`)
	t.Logf("second browser: %.0f ms after the click", evaluate[float64](observer, `removedAt`)-confirmedAt)
	s.wantMatches(fmt.Sprintf("accessor == %q", leaked.accessor), 0)

	if *forestSize > 0 {
		operator.measurePages(costlyPages)
	}
}

// startThreeNodes uses processes for a measurement, so that each node has its own heap.
func startThreeNodes(t *testing.T) *server {
	if *forestSize == 0 {
		return startCluster(t)
	}
	c, _ := startProcesses(t)
	return &server{t: t, Root: c.Root, URL: c.Nodes[0].URL, URLs: []string{c.Nodes[0].URL, c.Nodes[1].URL, c.Nodes[2].URL}}
}

func (s *server) useFollower() {
	for _, s.URL = range s.URLs {
		if s.api("GET", "sys/leader", nil).Body["is_self"] == false {
			return
		}
	}
}

// fillForest creates a chain of 1% of n tokens, and two parents with half of n each, whose children
// are those of `grove bench search`. It returns the pages for which this forest is most costly.
func (s *server) fillForest(n int) (pages []string) {
	start, owners := time.Now(), n/20
	var wide issued
	for half := range 2 {
		wide = s.createChild(s.Root, obj{"display_name": "fleet"})
		s.createChildren(wide.id, n/2, func(i int) obj {
			i += half * n / 2
			return obj{
				"display_name": "worker", "ttl": fmt.Sprint(2+i%71, "h"), "policies": []string{[]string{"prod", "ci", "dev"}[i/owners%3]},
				"meta": obj{"owner": fmt.Sprint("owner-", i%owners), "team": fmt.Sprint("team-", i%owners%5)},
			}
		})
	}
	chain := s.createChain(s.Root, max(1, n/100))
	s.api("POST", "sys/grove/locks/audit", obj{"filter": `meta.owner == "owner-1"`})
	s.t.Logf("created %d tokens and a chain of %d in %.1f s", n, len(chain), time.Since(start).Seconds())
	for _, path := range []string{"/ui/tokens", "/ui/trees", "/ui/tokens/revoke", "/ui/tokens/lock", "/ui/tokens/renew"} {
		pages = append(pages, withFilter(path, `meta.team == "team-0"`))
	}
	for _, path := range []string{"/ui/tokens/", "/ui/trees/", "/ui/tokens/revoke?accessor="} {
		pages = append(pages, path+wide.accessor+"#wide", path+chain[0].accessor+"#chain-top", path+chain[len(chain)-1].accessor+"#chain-end")
	}
	return append(pages, "/ui/trees/"+wide.accessor+"?show=children#wide", "/ui/tokens?sort=display_name", "/ui/tokens?sort=expires")
}

// submitToken signs in. Like confirmRevocation, it repeats a form that meets an election.
func (b *browser) submitToken(token string) {
	poll.Until(b.t, "the user is signed in", func() bool {
		b.open("/ui/sign-in?next=/ui/tokens")
		b.fill("[name=token]", token)
		b.follow("form:has([name=token]) button")
		return b.holdsOnceLoaded(`location.pathname === "/ui/tokens"`)
	})
}

// confirmRevocation returns the time of the click in Unix milliseconds.
func (b *browser) confirmRevocation(accessor string) (clickedAt float64) {
	poll.Until(b.t, "the token is revoked", func() bool {
		clickedAt = float64(time.Now().UnixMilli())
		b.follow("#confirm")
		if b.holdsOnceLoaded(`main.innerText.includes("Revoked") && !main.innerHTML.includes("` + accessor + `")`) {
			return true
		}
		b.open("/ui/tokens/revoke?accessor=" + accessor)
		b.waitFor(`/This is a dry run|No such token/.test(main.innerText)`)
		return b.holdsOnceLoaded(`main.innerText.includes("No such token")`)
	})
	return clickedAt
}

// holdsOnceLoaded evaluates a condition on a page that may reload itself.
func (b *browser) holdsOnceLoaded(js string) (holds bool) {
	poll.Until(b.t, "the page is loaded", func() bool {
		answer, err := tryAction(b, chromedp.Evaluate[string](`document.readyState === "complete" ? String(`+js+`) : ""`))
		holds = answer == "true"
		return err == nil && answer != ""
	})
	return holds
}

// followAndTime prints the time from a click until the next page is loaded and painted.
func (b *browser) followAndTime(name, selector, want string) {
	b.t.Helper()
	b.follow(selector)
	b.waitText(want)
	if *forestSize == 0 {
		return
	}
	const paint, load = `performance.getEntriesByName("first-contentful-paint")[0]`, `performance.getEntriesByType("navigation")[0]`
	b.waitFor(paint)
	ms := evaluate[[]float64](b, `[`+paint+`.startTime, `+load+`.duration, `+load+`.serverTiming[0].duration]`)
	b.t.Logf("%s: %.0f ms with rendering, %.0f ms on the server", name, max(ms[0], ms[1]), ms[2])
}

// measureScript evaluates to the bytes of the page with its assets, and to five server times.
const measureScript = `(async () => {
	const bytes = performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0);
	const times = [];
	while (times.length < 5) {
		const response = await fetch(location.href);
		times.push(Number(response.headers.get("Server-Timing").split("dur=")[1]));
	}
	const links = [...document.links].filter((a) => a.origin === origin && a.id !== "export").map((a) => a.pathname + a.search);
	const status = performance.getEntriesByType("navigation")[0].responseStatus;
	return {Status: status, Bytes: bytes, Times: times, Links: links};
})()`

var accessorPattern = regexp.MustCompile(`\b[A-Za-z0-9]{24}\b`)

// pageKind is equal for addresses that differ only in accessors and the values of parameters.
func pageKind(address string) string {
	u, _ := url.Parse(accessorPattern.ReplaceAllString(address, "ACCESSOR"))
	return fmt.Sprint(u.Path, slices.Sorted(maps.Keys(u.Query())))
}

// measurePages loads the given pages, and one of each kind that links lead to, with an empty cache.
func (b *browser) measurePages(pages []string) {
	pages = append(pages, "/ui/sign-in")
	b.t.Log("median ms  max ms     kB  status  page")
	for i := 0; i < len(pages); i++ {
		devTools(b, network.ClearBrowserCache, obj{})
		b.open(pages[i])
		m := evaluate[struct {
			Status int
			Bytes  float64
			Times  []float64
			Links  []string
		}](b, measureScript)
		slices.Sort(m.Times)
		name, _ := url.QueryUnescape(accessorPattern.ReplaceAllString(pages[i], "ACCESSOR"))
		b.t.Logf("%9.1f %7.1f %6.1f %7d  %.80s", m.Times[2], m.Times[4], m.Bytes/1000, m.Status, name)
		for _, link := range m.Links {
			if strings.HasPrefix(link, "/ui/") && !slices.ContainsFunc(pages, func(p string) bool { return pageKind(p) == pageKind(link) }) {
				pages = append(pages, link)
			}
		}
	}
}
