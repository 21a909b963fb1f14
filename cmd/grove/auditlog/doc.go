// Package auditlog reads the files of audit devices, for `grove audit who`, `grove incident report`,
// `grove policy usage` and the commands of an access review.
//
// Contract: damage never hides a whole record, and is counted. Files may come in any order and overlap.
// Text before a record, such as the prefix of a device or the header of syslog, is skipped. Memory does not
// depend on the number of records.
//
// A scan only locates the members of a record. Its caller decodes the few records that it needs, because
// decoding all of them would be no faster than jq.
package auditlog
