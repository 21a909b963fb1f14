package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

func TestIncidentCommands(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	create := func(maker, name string) (value, accessor string) {
		r := s.Post(maker, "auth/token/create-orphan", apitest.Obj{"display_name": name}).Want(200)
		return r.Text("auth.client_token"), r.Text("auth.accessor")
	}
	stolen, accessor := create(apitest.RootID, "stolen")
	billing, billingAccessor := create(stolen, "billing")
	mail, mailAccessor := create(stolen, "mail")
	for range 100 {
		create(stolen, "filler")
	}
	s.Clock = s.Clock.Add(time.Second)
	create(stolen, "last")
	values := strings.NewReplacer("STOLEN", stolen, "ACCESSOR", accessor, "MAIL", mailAccessor,
		"BILLING", token.StepIDOf(billingAccessor).String())
	runScript(t, s, "incident", values.Replace(`list → There are no incidents
!show → one of -method
!show -method= → -method is empty
!show -owner=amy -path=auth → one source
!show -token=STOLEN -since= → -since is empty
!show -token=STOLEN -spare= → -spare is empty
!show a -method=github → not both
!show missing → No incident has this name
!contain -token=STOLEN → want the name of the incident
!contain ../a -token=STOLEN → 1 to 64
!end a -method=a -method=b -yes → takes one value
!show -method=github -method=github → no mount or credential is known
show -token=STOLEN → -accessor=ACCESSOR
show -accessor=ACCESSOR → -all lists every credential
show -accessor=ACCESSOR -all → token-last
show -accessor=ACCESSOR -all -format=json → token-last
contain a -token=STOLEN -reason=phished → Contained: 104 tokens
release a → no longer stops the credentials
show a -spare=BILLING → Next: grove incident contain a -spare=BILLING
contain a -spare=BILLING → Contained: 103 tokens
contain a -unspare=BILLING → Contained: 104 tokens
!contain a -unspare=BILLING → one of the spared branches
contain a -spare=BILLING → Next: grove incident end a
!end a → proceed with -yes
end a -spare=MAIL -yes → Ended 102 tokens
end a -yes → Next: grove incident report a
list → phished
release a → stay ended`))
	for holder, want := range map[string]int{stolen: 403, billing: 200, mail: 200} {
		s.Get(holder, "auth/token/lookup-self").Want(want)
	}
}

func TestExitCodeOfAnEnding(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]int{
		`"still_working":0`: 0, `"still_working":1`: 2,
		`"undecided":[]`: 0, `"undecided":[{"name":"a"}]`: 2, // a server of an earlier release
	} {
		f := newFakeServer(t, func(_ int, w http.ResponseWriter) { fmt.Fprintf(w, `{"data":{"name":"a","state":"ended",%s}}`, data) })
		for _, format := range []string{"-format=table", "-format=json"} {
			got := runAt(t, f.URL, "incident", "end", "a", "-yes", format)
			if got.code != want || want == 2 && strings.Contains(got.out, "Success") {
				t.Errorf("%s %s: got %+v, want the code %d", format, data, got, want)
			}
		}
	}
}

func TestNextCommandQuotesTheSource(t *testing.T) {
	got := containCommand(&wire.IncidentSource{Kind: "owner", Name: "a'; $(b)"}, time.Unix(0, 0))
	if want := `grove incident contain owner-0101-000000 -owner='a'\''; $(b)'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
