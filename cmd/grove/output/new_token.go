package output

import (
	"errors"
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
	for _, key := range []string{"bound_cidrs", "num_uses"} {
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

// CheckTokenField refuses a field that NewTokens cannot print, before any token is made.
func CheckTokenField(name string) error {
	if name == "" || authFields[name] != "" || wrapFields[name] != "" {
		return nil
	}
	return fmt.Errorf("-field=%s: want a field of a new token, such as token or token_accessor", name)
}

// NewTokens prints the responses of many creations: as a list in JSON or YAML, and otherwise one in each line.
func (p *Printer) NewTokens(all []*client.Response) error {
	columns := []string{"token", "token_accessor"}
	if all[0].WrapInfo() != nil {
		columns = []string{"wrapping_token", "wrapping_accessor"}
	}
	if p.Field != "" && fieldOf(all[0], p.Field) == nil { // the tokens exist, so they must be shown
		p.Field = ""
		return errors.Join(fmt.Errorf("the field is not in the response, which has %s", columns[0]), p.NewTokens(all))
	}
	values, rows := make([]any, len(all)), make([][]string, len(all))
	for i, a := range all {
		values[i], rows[i] = a.Fields, []string{Text(fieldOf(a, columns[0])), Text(fieldOf(a, columns[1]))}
		if p.Field != "" {
			values[i] = fieldOf(a, p.Field)
		}
	}
	switch {
	case !p.IsTable():
		return p.Encode(values)
	case p.Field == "":
		return WriteTable(p.out, []string{"Token", "Accessor"}, rows)
	}
	for _, v := range values {
		if _, err := fmt.Fprintln(p.out, SingleLine(Text(v))); err != nil {
			return err
		}
	}
	return nil
}
