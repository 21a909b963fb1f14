package reference

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/server"
)

func configurationPage(t *testing.T) *page {
	p, sections := readSections(t, "configuration", "options.yaml")
	blocks, earlier := server.ConfigBlocks(), map[string]string{}
	for _, s := range sections {
		block, ok := blocks[s.Title]
		if !ok {
			t.Errorf("options.yaml describes the block %s, which does not exist", s.Title)
		}
		delete(blocks, s.Title)
		p.heading(2, s.Title)
		p.block(s.Intro)
		p.table([]string{"option", "type", "default", "meaning"}, optionRows(t, &s, block))
		writeUndescribed(t, p, &s, block, earlier)
		writeIgnored(t, p, &s, block)
		for name := range s.entries {
			earlier[name] = s.Title
		}
	}
	for name := range blocks {
		t.Errorf("options.yaml does not describe the block %s", name)
	}
	return p
}

// optionRows returns the rows of the options that a section describes, and removes them from block.
// A text can start with "(default VALUE)", for an option whose zero value selects that default.
func optionRows(t *testing.T, s *section, block server.ConfigBlock) (rows [][]string) {
	for name, text := range s.entries {
		option, ok := block.Options[name]
		if !ok {
			t.Errorf("options.yaml describes %s in %s, which is no option there", name, s.Title)
		}
		delete(block.Options, name)
		if rest, ok := strings.CutPrefix(text, "(default "); ok {
			if option.Default != "" {
				t.Errorf("options.yaml states a default of %s in %s, which already has %s", name, s.Title, option.Default)
			}
			option.Default, text, _ = strings.Cut(rest, ") ")
		}
		if option.Default == "" && option.Type == "boolean" {
			option.Default = "false"
		}
		rows = append(rows, []string{code(name), option.Type, code(option.Default), text})
	}
	return rows
}

// sharedWithTCP is the block whose options are described with those of another.
const sharedWithTCP, tcpListener = `listener "ext_authz"`, `listener "tcp"`

// writeUndescribed lists the options that a block shares with the listener of the API, and reports
// all others.
func writeUndescribed(t *testing.T, p *page, s *section, block server.ConfigBlock, earlier map[string]string) {
	names := slices.Sorted(maps.Keys(block.Options))
	for _, name := range names {
		if s.Title != sharedWithTCP || earlier[name] != tcpListener {
			t.Errorf("options.yaml does not describe %s in %s", name, s.Title)
		}
	}
	if len(names) > 0 {
		p.paragraph("It also takes these options of [`" + tcpListener + "`](#" + anchor(tcpListener) + "): " + codeList(names) + ".")
	}
}

func writeIgnored(t *testing.T, p *page, s *section, block server.ConfigBlock) {
	if len(block.Ignored) == 0 {
		return
	}
	p.paragraph("These options of Vault and OpenBao are accepted with a warning, and **have no effect**: " +
		codeList(slices.Sorted(slices.Values(block.Ignored))) + ".")
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(s.Ignored)) {
		if !slices.Contains(block.Ignored, name) {
			t.Errorf("options.yaml calls %s in %s ignored, which it is not", name, s.Title)
		}
		rows = append(rows, []string{code(name), s.Ignored[name]})
	}
	p.table([]string{"ignored option", "what Grove does instead"}, rows)
}
