package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestAuthorizationCodes(t *testing.T) {
	t.Parallel()
	code := func() *itemHistory { return newItem(history.AuthorizationCode, 1).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"redeemed once":         code().op(use, yes, 20, 25).op(use, no, 30, 35).keeps(),
		"redeemed twice":        code().op(use, yes, 20, 25).op(use, yes, 30, 35).breaks("code"),
		"two winners of a race": code().op(use, yes, 20, 25).op(use, yes, 21, 26).breaks("code"),
		"lost":                  code().op(use, no, 20, 25).breaks("code"),
		"expired":               code().op(use, no, 61_000, 61_005).keeps(),
		"lost before its end":   code().op(use, no, 50_000, 50_005).breaks("code"),
		"accepted as a token":   code().op(misuse, yes, 20, 25).breaks("code"),
		"ended by a restore":    code().restored(20, 40).op(use, no, 50, 55).keeps(),
		"survives a restore":    code().restored(20, 40).op(use, yes, 50, 55).breaks("code"),
	})
}

func TestAccessTokens(t *testing.T) {
	t.Parallel()
	tokens := func() *itemHistory { return newItem(history.AccessTokens, 0).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"end with their login":  tokens().op(use, yes, 20, 25).op(end, yes, 30, 35).op(use, no, 40, 45).keeps(),
		"outlive their login":   tokens().op(end, yes, 30, 35).op(use, yes, 40, 45).breaks("consent"),
		"open another entrance": tokens().op(misuse, yes, 20, 25).breaks("consent"),
		"return with a backup":  tokens().op(end, yes, 22, 25).restored(20, 40).op(use, yes, 50, 55).breaks("consent"),
	})
}
