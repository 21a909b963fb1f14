// Command mcpserver is an example of an MCP server whose callers act by a person's consent. It asks Grove
// about the token of every request, and its tool reads a secret with the rights that the person has granted.
//
// GROVE_ADDR is the address in Grove's issuer. GROVE_ROLE_ID and GROVE_SECRET_ID are the credentials of the
// resource's AppRole.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/modelcontextprotocol/go-sdk/oauthex"
)

const metadataPath = "/.well-known/oauth-protected-resource"

func main() {
	listen := flag.String("listen", "127.0.0.1:3000", "the address to listen on")
	uri := flag.String("uri", "http://127.0.0.1:3000/mcp", "the uri of the resource, at which clients reach this server")
	scope := flag.String("scope", "", "the policies to ask for, separated by spaces; by default all that the resource offers")
	flag.Parse()
	resource, err := url.Parse(*uri)
	if err != nil {
		log.Fatal(err)
	}
	g := &grove{
		address: os.Getenv("GROVE_ADDR"), resource: *uri,
		roleID: os.Getenv("GROVE_ROLE_ID"), secretID: os.Getenv("GROVE_SECRET_ID"),
	}

	tools := mcp.NewServer(&mcp.Implementation{Name: "secrets", Version: "1.0.0"}, nil)
	mcp.AddTool(tools, &mcp.Tool{Name: "read_secret", Description: "Reads a secret from Grove."}, g.readSecret)
	handler := mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return tools },
		&mcp.StreamableHTTPOptions{Stateless: true})

	// A client without a valid token is sent to the metadata, which names Grove.
	metadataURL := url.URL{Scheme: resource.Scheme, Host: resource.Host, Path: metadataPath + resource.Path}
	requireToken := auth.RequireBearerToken(g.verify, &auth.RequireBearerTokenOptions{ResourceMetadataURL: metadataURL.String()})
	mux := http.NewServeMux()
	mux.Handle("/", requireToken(handler))
	mux.Handle(metadataURL.Path, auth.ProtectedResourceMetadataHandler(&oauthex.ProtectedResourceMetadata{
		Resource:             *uri,
		AuthorizationServers: []string{g.address + "/v1/identity/oidc/provider/default"},
		ScopesSupported:      strings.Fields(*scope),
	}))
	server := &http.Server{Addr: *listen, Handler: mux, ReadHeaderTimeout: time.Minute}
	log.Fatal(server.ListenAndServe())
}

type secretInput struct {
	Path string `json:"path" jsonschema:"the path of the secret below the mount secret, such as notes/plan"`
}

type secretOutput struct {
	Data map[string]any `json:"data"`
}

// readSecret is the tool. The server itself has no right to any secret.
func (g *grove) readSecret(ctx context.Context, call *mcp.CallToolRequest, in secretInput) (*mcp.CallToolResult, *secretOutput, error) {
	token, err := g.exchange(ctx, call.Extra.TokenInfo.Extra[consentKey].(string))
	if err != nil {
		return nil, nil, err
	}
	defer g.revoke(ctx, token)
	var answer struct{ Data secretOutput }
	if err := g.read(ctx, token, "secret/data/"+url.PathEscape(in.Path), &answer); err != nil {
		return nil, nil, err
	}
	return nil, &answer.Data, nil
}
