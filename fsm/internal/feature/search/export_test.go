package search

const (
	MaxReportNames = maxReportNames
	MaxReportText  = maxReportText
)

var SearchInPlace = searchInPlace
