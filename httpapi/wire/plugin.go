package wire

// PluginList is the data of sys/grove/plugins.
type PluginList struct {
	// Directory is the plugin directory of the node that answers, or "".
	Directory string        `json:"directory"`
	Plugins   []PluginState `json:"plugins"`
}

// PluginState describes a registration, or one that is in use although the catalog lacks it.
type PluginState struct {
	Type        string      `json:"type"`
	Name        string      `json:"name"`
	Version     string      `json:"version"`
	Registered  bool        `json:"registered"`
	Command     string      `json:"command"`
	SHA256      string      `json:"sha256"`
	Pinned      bool        `json:"pinned"`
	Declarative bool        `json:"declarative"`
	Problem     string      `json:"problem"` // why the node that answers cannot run it, or ""
	Uses        []PluginUse `json:"uses"`
}

// PluginUse is a mount or a database connection that runs a plugin.
type PluginUse struct {
	Path    string `json:"path"`
	Mount   string `json:"mount"`
	Leases  int    `json:"leases"`
	Removed bool   `json:"removed"`
}
