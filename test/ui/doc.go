// Package ui tests the web interface against servers in this process: with a plain HTTP client
// where that suffices, and otherwise in Chromium.
//
// With GROVE_SCREENSHOTS=DIR, every audited page is saved in both themes and two widths.
package ui
