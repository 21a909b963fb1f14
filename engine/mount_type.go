package engine

import "github.com/tokengrove/grove/fsm/storage"

// MountType describes a login method or secrets engine to the server.
type MountType struct {
	// Name is the type that operators enable, such as "webhook".
	Name string
	// ClusterVersion is that of the release that adds the type. The type cannot be mounted at a lower
	// version, because some nodes could not serve it.
	ClusterVersion uint32
	// Reference describes the paths for path-help, OpenAPI and docs/reference. It is a page in the
	// format of package httpapi/apidoc.
	Reference string
	// Certificates reports that the type stores certificates, of whose expiry a notice can warn.
	Certificates bool
	// InNamespaces lets other namespaces than the root namespace mount the type. Their Request.Outside has
	// only a guarded network, and no mount of the type may affect one of another namespace.
	InNamespaces bool
	// Layout declares the storage. Without one, every deletion holds after a restore to a moment.
	Layout *storage.Layout
}

// Typed is implemented by every built-in login method and secrets engine.
type Typed interface {
	MountType() MountType
}

// MountTypeOf returns the MountType of a Typed engine, and the zero value for any other.
func MountTypeOf(e interface{ Paths() []Path }) MountType {
	if t, ok := e.(Typed); ok {
		return t.MountType()
	}
	return MountType{}
}

// LayoutOf returns the layout of an engine, which is empty if it declares none.
func LayoutOf(e interface{ Paths() []Path }) storage.Layout {
	if l := MountTypeOf(e).Layout; l != nil {
		return *l
	}
	return storage.Layout{}
}
