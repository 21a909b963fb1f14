package tokenapi

import (
	"net/netip"
	"slices"
)

// commonCIDRs returns the blocks of the addresses that are in both lists. An empty list b stands for
// all addresses. Two blocks are either disjoint, or one contains the other, so the result consists of
// the blocks that lie within a block of the other list.
func commonCIDRs(a, b []string) (common []string) {
	seen := map[string]bool{}
	for _, block := range slices.Concat(blocksWithin(a, b), blocksWithin(b, a)) {
		if !seen[block] {
			seen[block] = true
			common = append(common, block)
		}
	}
	return common
}

// blocksWithin returns the inner blocks that are a subset of an outer block, in linear time. An empty outer
// list allows every block.
func blocksWithin(inner, outer []string) (within []string) {
	if len(outer) == 0 {
		return inner
	}
	allowed := map[netip.Prefix]bool{}
	for _, block := range outer {
		allowed[parseBlock(block).Masked()] = true
	}
	for _, block := range inner {
		p := parseBlock(block)
		for bits := p.Bits(); bits >= 0; bits-- {
			if allowed[netip.PrefixFrom(p.Addr(), bits).Masked()] {
				within = append(within, block)
				break
			}
		}
	}
	return within
}

// parseBlock parses a result of engine.ParseCIDRs. Other texts give an invalid prefix, whose Bits are negative.
func parseBlock(text string) netip.Prefix {
	if addr, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(addr, addr.BitLen())
	}
	p, _ := netip.ParsePrefix(text)
	return p
}
