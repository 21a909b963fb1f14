package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestCertificates(t *testing.T) {
	t.Parallel()
	plain := func() *itemHistory { return newItem(history.Certificate, 0).op(issue, yes, 10, 15) }
	tied := func() *itemHistory { return newItem(history.TiedCertificate, 0).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"good after its revocation":   plain().op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("certificate"),
		"good during its revocation":  plain().op(end, yes, 20, 32).op(use, yes, 30, 35).keeps(),
		"an unknown revocation":       plain().op(end, maybe, 20, 25).op(use, yes, 30, 35).op(use, no, 40, 45).keeps(),
		"a restore makes it good":     plain().op(end, yes, 20, 25).restored(0, 30).op(use, yes, 40, 45).breaks("certificate"),
		"a restore loses it":          plain().restored(0, 30).op(use, no, 40, 45).breaks("certificate"),
		"good after its token":        tied().op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("P18"),
		"good again with its token":   tied().restored(16, 30).op(end, yes, 22, 25).op(use, yes, 40, 45).breaks("P18"),
		"revoked before its token":    tied().op(use, no, 20, 25).breaks("P18"),
		"a restore removes its token": tied().restored(0, 30).op(use, no, 40, 45).keeps(),
	})
}

func TestSerials(t *testing.T) {
	t.Parallel()
	issued := func(second history.Kind, serial string) *itemHistory {
		return newItem(history.Certificate, 0).op(issue, yes, 10, 15).answering(history.Answer{Serial: "0a"}).
			restored(0, 20).op(second, yes, 30, 35).answering(history.Answer{Serial: serial})
	}
	checkHistories(t, map[string]judgedHistory{
		"two serials":           {issued(issue, "0b").historyBuilder, "", caseSerial},
		"again after a restore": {issued(issue, "0a").historyBuilder, "serial", caseSerialAfterRestore},
		"again for an issuer":   {issued(history.ManageItem, "0a").historyBuilder, "serial", caseSerialOfIssuer},
	})
}
