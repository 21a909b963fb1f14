package plugin

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/openbao/openbao/sdk/v2/plugin/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestMalformedResponsesAreNoRefusals(t *testing.T) {
	for name, rs := range map[string]*pb.Response{
		"data are a list":      {Data: "[1]"},
		"broken internal data": {Secret: &pb.Secret{InternalData: "{"}},
		"unknown token type":   {Auth: &pb.Auth{TokenType: 9}},
		"raw with a login":     {Data: `{"http_status_code":204}`, Auth: &pb.Auth{}},
		"raw status":           {Data: `{"http_status_code":42}`},
		"raw without a type":   {Data: `{"http_status_code":200}`},
	} {
		_, err := decodeReply(&pb.HandleRequestReply{Response: rs})
		if _, refused := errors.AsType[*Refusal](err); err == nil || refused {
			t.Errorf("%s: got %v, want a plain error", name, err)
		}
	}
}

func TestRawResponseWithAnEmptyContentType(t *testing.T) {
	notModified := &pb.Response{Data: `{"http_status_code":304,"http_content_type":""}`}
	rs, err := decodeReply(&pb.HandleRequestReply{Response: notModified})
	if err != nil || rs.Raw.Status != 304 || len(rs.Raw.Body) != 0 {
		t.Errorf("got %+v, %v, want the status 304 without a body", rs, err)
	}
}

func FuzzDecodeReply(f *testing.F) {
	for _, data := range []string{`{"error":"x"}`, `{"keys":[]}`, `{"http_status_code":200,"http_content_type":"a","http_raw_body":"AA=="}`} {
		seed, _ := proto.Marshal(&pb.HandleRequestReply{Response: &pb.Response{Data: data}, Err: &pb.ProtoError{ErrType: 3}})
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if paths := new(pb.Paths); proto.Unmarshal(b, paths) == nil {
			specialPathsOf(paths)
		}
		parseLine(b)
		reply := &pb.HandleRequestReply{}
		if proto.Unmarshal(b, reply) != nil {
			return
		}
		rs, err := decodeReply(reply)
		if r, ok := errors.AsType[*Refusal](err); ok && (r.Status < 400 || r.Status > 599) {
			t.Errorf("got the status %d, want that of an error", r.Status)
		}
		rs.IsEmptyList()
		if _, encodeErr := json.Marshal(rs); err == nil && encodeErr != nil {
			t.Errorf("a response cannot be forwarded: %v", encodeErr)
		}
	})
}

func TestSpecialPaths(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"login", "login", true}, {"login", "login/", false}, {"login", "login2", false}, {"login/*", "login", false},
		{"login/*", "login/", true}, {"login/*", "login/a/b", true}, {"log*", "login/a", true}, {"*", "", true},
		{"a/+/c", "a/b/c", true}, {"a/+/c", "a/b/b/c", false}, {"a/+", "a/", false}, {"a/+/c*", "a/b/cd/e", true},
		{"a/+/c*", "a/b/d", false},
	} {
		if got := matches(c.pattern, c.path); got != c.want {
			t.Errorf("%q for %q: got %v, want %v", c.pattern, c.path, got, c.want)
		}
	}
	fromVault := &pb.Paths{}
	b := protowire.AppendString(protowire.AppendTag(nil, 7, protowire.BytesType), "limited")
	b = protowire.AppendString(protowire.AppendTag(b, 6, protowire.BytesType), "ocsp")
	if err := proto.Unmarshal(b, fromVault); err != nil || !slices.Equal(specialPathsOf(fromVault).Binary, []string{"ocsp"}) {
		t.Errorf("got %+v, %v, want the binary path ocsp", specialPathsOf(fromVault), err)
	}
}
