// Package pluginimage installs the binaries of plugins from OCI images, as OpenBao does.
//
// # Contract
//
// A download writes one file, whose name comes from the configuration. No name in an image becomes a path on the
// node. The file gets its name only when it is complete, synced and has the configured SHA-256, so several
// processes may share a directory. A registry is contacted only while that file is missing or has another sum.
//
// Credentials come from the files of Docker and Podman, and from the credential helpers that those name.
//
//	Download     what a plugin block asks for
//	Directory    installs one Download
//	Installer    keeps the Downloads of a node installed, in the background
//	extraction   finds the binary in the layers of an image
package pluginimage
