//go:build !linux

package fileowner

func overridesPermissions() bool { return true }
