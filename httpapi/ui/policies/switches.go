package policies

import (
	"net/http"
	"net/url"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	switchesURL   = "/ui/switches"
	switchesPath  = "sys/grove/switches"
	affectedShown = "100"
)

var (
	needSwitches  = page.Need(switchesPath, "read", "sudo")
	switchesCrumb = page.Crumb{Label: "Switches", URL: switchesURL}
)

func switchURL(name string) string { return switchesURL + "/" + url.PathEscape(name) }

func showSwitches(c *page.Context) error {
	var list wire.SwitchList
	if err := c.Read(page.Path(switchesPath).Sudo(), nil, &list); err != nil {
		return err
	}
	return c.Render(page.View{Template: "switches", Title: "Switches", Data: &list})
}

// switchPage is the data of switch.html and switch-stop.html.
type switchPage struct {
	wire.Switch
	Affected    wire.SwitchEffects
	AffectedErr error
}

func readSwitch(c *page.Context) (*switchPage, error) {
	p, name := new(switchPage), c.Request.PathValue("name")
	if err := c.Read(page.Path(switchesPath, name).Sudo(), nil, &p.Switch); err != nil {
		return nil, err
	}
	p.AffectedErr = c.Read(page.Path(switchesPath, name, "affected").Sudo(), url.Values{"limit": {affectedShown}},
		&p.Affected)
	return p, nil
}

// showSwitch shows one switch, and the objects for which it makes a difference.
func showSwitch(c *page.Context, p *switchPage) error {
	return c.Render(page.View{
		Template: "switch", Title: "Switch " + p.Name, Crumbs: []page.Crumb{switchesCrumb}, Data: p,
	})
}

// confirmSwitchStop asks before tokens get back the rights that the switch withholds.
func confirmSwitchStop(c *page.Context, p *switchPage) error {
	if !p.Enforce {
		return c.Redirect(switchURL(p.Name))
	}
	crumbs := []page.Crumb{switchesCrumb, {Label: p.Name, URL: switchURL(p.Name)}}
	return c.Render(page.View{
		Template: "switch-stop", Title: "Stop enforcing " + p.Name + "?", Crumbs: crumbs, Data: p,
	})
}

func setSwitch(enforce bool) func(*page.Context) error {
	return func(c *page.Context) error {
		name, body := c.Request.PathValue("name"), map[string]any{"enforce": enforce}
		if _, err := c.Call(
			page.Call{Method: http.MethodPost, Path: page.Path(switchesPath, name).Sudo(), Body: body}); err != nil {
			return err
		}
		return c.RedirectWithFlash(switchURL(name), "Saved the switch.")
	}
}
