package migrate

import (
	"slices"
	"strings"
)

// The settings of PKI, SSH and transit whose changes can be judged. The rules for login roles do not fit,
// because an empty list allows no name here.
var (
	tighteningFlags = []string{"enforce_hostnames", "require_cn", "revoke_with_token", "disable_upsert"}
	wideningFlags   = []string{ // and all that start with allow_
		"server_flag", "client_flag", "code_signing_flag", "email_protection_flag", "deletion_allowed",
	}
	minimums = []string{"min_decryption_version", "min_encryption_version"}
	// nameLists allow nothing if they are empty, and optionLists may then allow anything.
	nameLists = []string{
		"allowed_domains", "allowed_users", "allowed_uri_sans", "allowed_other_sans", "allowed_serial_numbers",
		"allowed_user_ids", "cidr_list", "usage",
	}
	optionLists = []string{"allowed_extensions", "allowed_critical_options", "key_usage", "ext_key_usage"}
)

// withholdEngineChanges returns want without the changes that are not known to tighten present, if the run
// withholds grants.
func (m *migration) withholdEngineChanges(path string, want, present object) object {
	if present == nil || !m.withholds() {
		return want
	}
	if (want["key_type"] == "otp") != (present["key_type"] == "otp") { // the types of SSH roles have other fields
		m.reportWithheld(path)
		return present
	}
	for _, key := range want.differences(present) {
		if !tightensEngineSetting(key, want, present) {
			want[key] = commonEntries(key, want, present)
			m.reportWithheld(path)
		}
	}
	return want
}

func tightensEngineSetting(key string, want, present object) bool {
	before, after := listEntries(present, key), listEntries(want, key)
	switch {
	case strings.HasPrefix(key, "allow_") || slices.Contains(wideningFlags, key):
		return want[key] == false
	case slices.Contains(tighteningFlags, key):
		return want.flag(key)
	case key == "ttl" || key == "max_ttl":
		return want.integer(key) > 0 && want.integer(key) < present.integer(key)
	case slices.Contains(minimums, key): // 0 may stand for the latest version
		return want.integer(key) > present.integer(key) && (present.integer(key) > 0 || key == "min_decryption_version")
	case key == "exclude_cidr_list":
		return isSubset(before, after)
	case !isEngineList(key, after), want[key] == "*": // SSH allows all names for a lone star
		return false
	}
	return present[key] == "*" || isSubset(after, before)
}

// commonEntries returns the entries that a list has at both servers, and Grove's value of any other setting.
func commonEntries(key string, want, present object) any {
	after := listEntries(want, key)
	common := slices.DeleteFunc(listEntries(present, key), func(e string) bool { return !slices.Contains(after, e) })
	_, isText := present[key].(string)
	switch {
	case !isEngineList(key, common) || slices.Contains(after, "*"):
		return present[key]
	case isText:
		return strings.Join(common, ",")
	}
	return asList(common)
}

// isEngineList reports whether a setting with these entries allows no more than it does with further ones.
func isEngineList(key string, entries []string) bool {
	return slices.Contains(nameLists, key) || slices.Contains(optionLists, key) && len(entries) > 0
}

func isSubset(part, all []string) bool {
	return !slices.ContainsFunc(part, func(e string) bool { return !slices.Contains(all, e) })
}

// listEntries returns the entries of a list, which SSH shows as a text with commas.
func listEntries(o object, key string) []string {
	entries := o.texts(key)
	for entry := range strings.SplitSeq(o.text(key), ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}
