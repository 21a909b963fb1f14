package cli

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

func newAccessList(env *process.Env) *cobra.Command {
	var csv bool
	c := clientCommand(env, "list", "List the requests that you may approve, your own, and your offers", cobra.NoArgs,
		func(s *session, _ []string) error {
			a, err := s.get("listing requests", wire.AccessRequestsPath)
			if err != nil {
				return err
			}
			if !csv {
				return printDecodedData(s.print, a, s.printAccessList)
			}
			var list wire.AccessList
			if err := a.DecodeData(&list); err != nil {
				return err
			}
			return writeRequestsCSV(s.env.Stdout, slices.Concat(list.ToApprove, list.Own))
		})
	c.Long = "List the open requests that you may approve, your own requests, and the offers that you may ask for. " +
		"The CSV file has only the requests. Past requests are in the audit trail."
	c.Example = "  grove access list"
	addCSVFlag(c, &csv)
	return c
}

func (s *session) printAccessList(list wire.AccessList) error {
	var offers [][]string
	for _, o := range list.Offers {
		offers = append(offers, []string{
			o.Name, strings.Join(o.Policies, ","), secondsText(o.MaxTTL), strconv.Itoa(o.Approvals), o.Description,
		})
	}
	requestHeads := []string{"ID", "Offer", "Requester", "Duration", "State", "Expires", "Reason"}
	var text bytes.Buffer
	for _, table := range []struct {
		title string
		heads []string
		rows  [][]string
	}{
		{"Requests that you may approve", requestHeads, requestRows(list.ToApprove)},
		{"Your requests", requestHeads, requestRows(list.Own)},
		{"Offers that you may ask for", []string{"Offer", "Policies", "Longest", "Approvals", "Description"}, offers},
	} {
		if len(table.rows) == 0 {
			continue
		}
		fmt.Fprintf(&text, "\n%s:\n", table.title)
		if err := output.WriteTable(&text, table.heads, table.rows); err != nil {
			return err
		}
	}
	if text.Len() == 0 {
		return s.printLine("No request is open for you, and you may ask for no offer.")
	}
	return s.printLine("%s", strings.TrimSpace(text.String()))
}

func requestRows(requests []wire.AccessRequest) (rows [][]string) {
	for _, r := range requests {
		rows = append(rows, []string{
			r.ID, r.Offer, partyNames(r.Requester), secondsText(r.TTL), requestState(&r),
			view.Expiry(r.ExpireTime, time.Now()), r.Reason,
		})
	}
	return rows
}

func writeRequestsCSV(w io.Writer, requests []wire.AccessRequest) error {
	lines := [][]string{strings.Fields(
		"id offer policies requester entity_id state approvers created expires reason ttl approvals_required")}
	for _, r := range requests {
		cells := []string{
			r.ID, r.Offer, strings.Join(r.Policies, " "), partyNames(r.Requester), r.Requester.EntityID, r.State,
			partyNames(r.Approvals...), auditTime(r.CreationTime), auditTime(r.ExpireTime), r.Reason,
		}
		for i, cell := range cells {
			cells[i] = spreadsheet.Text(output.SingleLine(cell))
		}
		lines = append(lines, append(cells, strconv.FormatInt(r.TTL, 10), strconv.Itoa(r.ApprovalsRequired)))
	}
	var file bytes.Buffer
	if err := spreadsheet.NewWriter(&file).WriteAll(lines); err != nil {
		return err
	}
	_, err := file.WriteTo(w)
	return err
}
