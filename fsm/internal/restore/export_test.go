package restore

const MaxLaterChanges = maxLaterChanges
