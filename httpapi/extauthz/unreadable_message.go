package extauthz

import (
	"bytes"
	"encoding/binary"
	"io"
	"net/http"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// A client of Envoy can cause a message that is too large or has invalid UTF-8. The gRPC server
// would answer with an error, so this file turns such a message into an empty one, which is denied.

// maxMessageBytes is well above Envoy's default limit of 60 KiB for the headers of a request.
const maxMessageBytes = 256 << 10

const unreadableMessage = "Envoy's message must describe an HTTP request in valid UTF-8, " +
	"uncompressed and in at most 256 KiB"

// replaceUnreadableMessages replaces a check that is compressed or too large before it is read. A
// gRPC message starts with this prefix:
//
//	| compressed (1 byte) | length (4 bytes, big-endian) |
func replaceUnreadableMessages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != authv3.Authorization_Check_FullMethodName {
			next.ServeHTTP(w, r)
			return
		}
		prefix := make([]byte, 5)
		_, err := io.ReadFull(r.Body, prefix)
		message := io.MultiReader(bytes.NewReader(prefix), r.Body)
		if err != nil || prefix[0] != 0 || binary.BigEndian.Uint32(prefix[1:]) > maxMessageBytes {
			message = bytes.NewReader(make([]byte, len(prefix)))
		}
		r.Header.Del("Grpc-Encoding")
		r.Body = struct {
			io.Reader
			io.Closer
		}{message, r.Body}
		next.ServeHTTP(w, r)
	})
}

// lenientCodec decodes a malformed check as an empty one.
type lenientCodec struct{ encoding.CodecV2 }

func newLenientCodec() lenientCodec { return lenientCodec{encoding.GetCodecV2(proto.Name)} }

// Unmarshal implements encoding.CodecV2.
func (c lenientCodec) Unmarshal(data mem.BufferSlice, v any) error {
	err := c.CodecV2.Unmarshal(data, v)
	if check, ok := v.(*authv3.CheckRequest); ok && err != nil {
		check.Reset()
		return nil
	}
	return err
}
