package ui

import (
	"testing"

	"github.com/chromedp/chromedp"
)

func TestLongMenuShowsTheCurrentPageAndSignOut(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.do(chromedp.EmulateViewport(1280, 800))
	b.open("/ui/backups")
	for _, selector := range []string{"#sign-out", "#menu [aria-current]"} {
		if bottom := evaluate[float64](b, `document.querySelector(`+jsLiteral(selector)+`).getBoundingClientRect().bottom`); bottom > 800 {
			t.Errorf("%s ends at %.0f px, want at most 800", selector, bottom)
		}
	}
}
