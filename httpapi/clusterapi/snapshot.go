package clusterapi

import (
	"fmt"
	"strconv"

	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// saveSnapshot sends the state as a file.
func (a *API) saveSnapshot(rq *request.Context) (*wire.Response, error) {
	if rq.Input.WrapTTL > 0 {
		return nil, request.ErrWrapStream // refuse before taking the snapshot
	}
	image, err := a.Snapshots.SaveSnapshot(rq.Ctx)
	if err != nil {
		return nil, err
	}
	admission := a.admissionStatus()
	if admission.RekeyUnfinished {
		rq.Advise("%s", unfinishedRekeyWarning)
	}
	switch keys, foreign := snapshotKeys(rq.Cluster()), foreignKeysWarning(rq.Cluster()); {
	case admission.Restored:
		rq.Advise("%s", restoredKeysWarning)
	case foreign != "":
		rq.Advise("%s", foreign)
		if keys.NeedsSealKey() {
			rq.Advise("%s", sealKeyWarning)
		}
	case keys.NeedsSealKey():
		rq.Advise("%s", sealKeyWarning)
	case keys.Seal != "" && keys.UnsealThreshold == 0:
		rq.Advise("no recovery keys open this snapshot if the %s seal is lost: run `grove operator rekey` to get some",
			keys.Seal)
	}
	return &wire.Response{Stream: &wire.Stream{Write: image.Write, Headers: map[string]string{
		"Content-Type":        "application/octet-stream",
		"Content-Disposition": fmt.Sprintf("attachment; filename=%q", image.ID+".snap"),
		"X-Grove-Snapshot-Id": image.ID, "X-Grove-Index": strconv.FormatUint(image.Index, 10),
	}}}, nil
}
