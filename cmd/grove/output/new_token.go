package output

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// NewToken prints the response to a creation whose data has the token's limits. Those go to standard
// error, because scripts parse the table of Vault's CLI.
func (p *Printer) NewToken(a *client.Response) error {
	if !p.ForHumans() {
		return p.Response(a)
	}
	data := a.Data()
	auth, _ := a.Fields["auth"].(map[string]any)
	if err := p.rows(responseRows(&client.Response{Fields: map[string]any{"auth": auth}})); err != nil {
		return err
	}
	limits, _ := data["limits"].(map[string]any)
	budget, _ := data["budget"].(map[string]any)
	rows := slices.Concat(limitRows(limits), BudgetRows(budget))
	for _, key := range []string{"actors", "audience", "binding", "bound_cidrs", "num_uses", "scope"} {
		if data[key] != nil {
			rows = append(rows, Row{key, data[key]})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	cells := make([][]string, len(rows))
	for i, r := range rows {
		cells[i] = []string{r.Key, Text(r.Value)}
	}
	fmt.Fprintln(p.err)
	defer p.NoteNarrowedRoot(auth["policies"], limits)
	return WriteTable(p.err, []string{"Limit", "Value"}, cells)
}

// NoteNarrowedRoot tells a person that a token with the policy root has inline rules. The arguments
// are the fields of its lookup.
func (p *Printer) NoteNarrowedRoot(policies, limits any) {
	names, _ := policies.([]any)
	fields, _ := limits.(map[string]any)
	if p.ForHumans() && fields["rules"] != nil && slices.Contains(names, any("root")) {
		fmt.Fprintln(p.err, "\nThis token is narrowed from root: it may do only what its inline rules allow.")
	}
}

// NewTokens prints the responses of creations, and may be called again for more. field is the name of their
// token. The output is a line with the token and its accessor for each, a JSON object for each, or a YAML list.
func (p *Printer) NewTokens(all []*client.Response, field string) error {
	accessor := map[string]string{"token": "token_accessor", "wrapping_token": "wrapping_accessor"}[field]
	for _, a := range all {
		var value any = a.Fields
		line := Text(fieldOf(a, field))
		if p.Field != "" {
			value = line
		} else {
			line += "\t" + Text(fieldOf(a, accessor))
		}
		var err error
		switch p.format {
		case "json":
			err = p.Encode(value)
		case "yaml":
			err = p.Encode([]any{value})
		default:
			_, err = fmt.Fprintln(p.out, line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
