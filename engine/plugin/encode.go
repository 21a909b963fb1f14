package plugin

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/openbao/openbao/sdk/v2/logical"
	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// tokenTypes lists the values of Login.TokenType by their numbers in the protocol.
var tokenTypes = []string{"default", "service", "batch", "default-service", "default-batch"}

func (rq *Request) encode() *pb.Request {
	out := &pb.Request{
		ID: rq.ID, Operation: string(rq.Operation), Path: validText(rq.Path), Data: encodeObject(rq.Data),
		Auth: rq.Auth.encode(), Connection: rq.Connection.encode(),
		ClientToken: rq.TokenHash, ClientTokenAccessor: rq.TokenAccessor, ClientTokenRemainingUses: int64(rq.RemainingUses),
		DisplayName: rq.DisplayName, EntityID: rq.EntityID, Unauthenticated: rq.Unauthenticated,
		MountPoint: rq.MountPoint, MountType: rq.MountType, MountAccessor: rq.MountAccessor,
	}
	if l := rq.Secret; l != nil {
		out.Secret = &pb.Secret{LeaseOptions: l.Lifetime.encode(), InternalData: encodeObject(l.Internal), LeaseID: l.ID}
	}
	if rq.WrapTTL > 0 {
		out.WrapInfo = &pb.RequestWrapInfo{TTL: int64(rq.WrapTTL)}
	}
	if len(rq.Headers) > 0 {
		out.Headers = map[string]*pb.Header{}
	}
	for name, values := range rq.Headers { // order: fills a map
		out.Headers[validText(name)] = &pb.Header{Header: validTexts(values)}
	}
	return out
}

// encodeObject never returns null, because plugins write to the map that they decode.
func encodeObject(object json.RawMessage) string {
	if len(object) == 0 || string(object) == "null" {
		return "{}"
	}
	return validText(string(object))
}

// validText replaces invalid UTF-8, which protobuf refuses to encode.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func validTexts(texts []string) []string {
	valid := make([]string, len(texts))
	for i, s := range texts {
		valid[i] = validText(s)
	}
	return valid
}

func (l Lifetime) encode() *pb.LeaseOptions {
	return &pb.LeaseOptions{
		TTL: int64(l.TTL), MaxTTL: int64(l.MaxTTL), Increment: int64(l.Increment), Renewable: l.Renewable,
		IssueTime: timestamppb.New(l.IssueTime),
	}
}

func (l *Login) encode() *pb.Auth {
	if l == nil {
		return nil
	}
	out := &pb.Auth{
		LeaseOptions: l.Lifetime.encode(), InternalData: encodeObject(l.Internal), DisplayName: l.DisplayName,
		Policies: l.Policies, TokenPolicies: l.Policies, NoDefaultPolicy: l.NoDefaultPolicy, Metadata: l.Metadata,
		Period: int64(l.Period), ExplicitMaxTTL: int64(l.ExplicitMaxTTL), NumUses: int64(l.NumUses),
		BoundCIDRs: l.BoundCIDRs, TokenType: uint32(max(0, slices.Index(tokenTypes, l.TokenType))),
		GroupAliases: encodeAliases(l.GroupAliases), Accessor: l.Accessor, EntityID: l.EntityID,
	}
	if l.Alias != nil {
		out.Alias = l.Alias.encode()
	}
	return out
}

func (a Alias) encode() *logical.Alias {
	return &logical.Alias{
		ID: a.ID, Name: a.Name, MountType: a.MountType, MountAccessor: a.MountAccessor,
		Metadata: a.Metadata, CustomMetadata: a.CustomMetadata, NamespaceID: a.NamespaceID,
	}
}

func encodeAliases(aliases []Alias) (out []*logical.Alias) {
	for _, a := range aliases {
		out = append(out, a.encode())
	}
	return out
}

// encode never returns nil: plugins read the address without a check, and would crash.
func (c *Connection) encode() *pb.Connection {
	if c == nil {
		return &pb.Connection{}
	}
	out := &pb.Connection{RemoteAddr: c.RemoteAddr, RemotePort: int32(c.RemotePort), PeerCertificatesRaw: c.PeerCertificates}
	if c.TLS {
		state := &pb.ConnectionState{
			HandshakeComplete: true, ServerName: validText(c.ServerName), PeerCertificates: encodeChain(c.PeerCertificates),
			Version: uint32(c.Version), CipherSuite: uint32(c.CipherSuite), NegotiatedProtocol: validText(c.NegotiatedProtocol),
		}
		for _, chain := range c.VerifiedChains {
			state.VerifiedChains = append(state.VerifiedChains, encodeChain(chain))
		}
		out.ConnectionState = state
	}
	return out
}

func encodeChain(raw [][]byte) *pb.CertificateChain {
	chain := &pb.CertificateChain{}
	for _, der := range raw {
		chain.Certificates = append(chain.Certificates, &pb.Certificate{Asn1Data: der})
	}
	return chain
}
