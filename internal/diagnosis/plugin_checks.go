package diagnosis

import (
	"maps"
	"slices"
)

// Plugins are the facts about the external plugins of one node.
type Plugins struct {
	DirectoryError string   `json:"directory_error"` // why a configured plugin_directory is unusable
	BlockErrors    []string `json:"block_errors"`    // of the plugin blocks that have no effect
	// Errors says why the node cannot run a registration, by texts such as "secret plugin aws v1.2.3".
	Errors map[string]string `json:"errors"`
	// DownloadErrors says why the node cannot install the image of a block, by the same texts.
	DownloadErrors map[string]string `json:"download_errors,omitempty"`
	// Incomplete is set if some binaries could not be read in time.
	Incomplete bool `json:"incomplete"`
}

// PluginStatusCommand lists the registrations with the mounts that use them.
const PluginStatusCommand = "grove plugin status"

// CheckPlugins finds an unusable directory, blocks without effect, failed downloads, and registrations that do
// not run on a node. Other nodes may serve their mounts, so these are warnings. It needs n.Details.
func CheckPlugins(n Node) (found []Finding) {
	p := n.Details.Plugins
	if p.DirectoryError != "" {
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "The plugin directory is unusable: " + p.DirectoryError,
			Consequence: "The node runs no plugin.",
			Advice: "Repair the directory, or move what writes into it. If you correct or remove an option " +
				"instead, restart the node.",
			Commands: []string{restartCommand},
		})
	}
	for _, failure := range p.BlockErrors {
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "A plugin block has no effect: " + failure,
			Consequence: "The catalog does not have the plugin as this node declares it.",
			Advice:      "Correct or remove the block on all nodes, and reload them. The blocks of the leader apply.",
			Commands:    []string{reloadCommand},
		})
	}
	for _, name := range slices.Sorted(maps.Keys(p.DownloadErrors)) {
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "The node cannot download the " + name + ": " + p.DownloadErrors[name],
			Consequence: "The node does not run this plugin, and does not register it while it leads.",
			Advice:      "The node keeps trying. Repair the registry or the directory, or correct the block and reload the node.",
			Commands:    []string{reloadCommand},
		})
	}
	for _, name := range slices.Sorted(maps.Keys(p.Errors)) {
		if p.DownloadErrors[name] != "" {
			continue
		}
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "The node cannot run the " + name + ": " + p.Errors[name],
			Consequence: "Its mounts and database connections depend on the other nodes.",
			Advice: "Copy the registered binary into the node's plugin directory, or register the one that is there " +
				"if you trust it. The node's log has the output of a plugin that fails.",
			Commands: []string{PluginStatusCommand, LogCommand},
		})
	}
	return found
}
