package fsmtest

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/site"
)

var FolderArchive = site.ArchiveConfig{
	Location: site.ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
}
