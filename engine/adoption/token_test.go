package adoption

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

func FuzzAnswerNeverGainsTerms(f *testing.F) {
	f.Add(`{"data":{"type":"service","policies":["b","a"],"ttl":60,"expire_time":"2027-01-15T08:01:00Z"}}`)
	f.Add(`{"data":{"type":"service","policies":["root"],"ttl":60,"expire_time":"2099-01-01T00:00:00Z"}}`)
	f.Add(`{"data":{"type":"service","num_uses":-1,"ttl":-5,"expire_time":"9999-01-01T00:00:00Z"}}`)
	f.Add(`{"data":null}`)
	f.Fuzz(func(t *testing.T, answer string) {
		asked := time.Unix(1_800_000_000, 0)
		parsed, err := parseToken(token.Calendar{}, []byte(answer), asked)
		if err != nil {
			return
		}
		c, err := parsed.Command(token.Hash{1})
		if err != nil {
			return
		}
		latest := asked.Add(seconds(parsed.TTL) + clockTolerance)
		if c.Token.HasPolicy(policy.Root) || parsed.NumUses != 0 || c.Token.Deadline.Time().After(latest) {
			t.Errorf("got %+v, want no root, no limit of uses and a deadline before %s", c.Token, latest)
		}
	})
}

func TestEntityOfANamespaceLosesItsSuffix(t *testing.T) {
	const entity = "166976c3-ba65-5831-6611-0e220d86d13a"
	c, err := (&Token{Type: "service", Deadline: 1, Entity: entity + ".pBsj0Z"}).Command(token.Hash{1})
	if err != nil || c.Token.Login.Entity != entity {
		t.Errorf("got %+v, %v, want the entity %s", c, err, entity)
	}
}
