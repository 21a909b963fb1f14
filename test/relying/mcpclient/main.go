// Command mcpclient is an agent that calls the tool of mcpserver for each path on its standard input. The
// MCP Go SDK obtains the consent, and knows only the server's URL beforehand.
//
// Each line of the output starts with "open", "result" or "error".
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/modelcontextprotocol/go-sdk/oauthex"
)

func main() {
	server := flag.String("server", "http://127.0.0.1:3000/mcp", "the URL of the MCP server")
	clientID := flag.String("client-id", "", "the ID of a public client; by default, the agent registers itself")
	flag.Parse()
	if err := run(context.Background(), *server, *clientID); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, server, clientID string) error {
	handler, err := newOAuthHandler(clientID)
	if err != nil {
		return err
	}
	client := mcp.NewClient(&mcp.Implementation{Name: "agent", Version: "1.0.0"}, nil)
	session, err := client.Connect(ctx, &mcp.StreamableClientTransport{Endpoint: server, OAuthHandler: handler}, nil)
	if err != nil {
		return err
	}
	defer session.Close()

	paths := bufio.NewScanner(os.Stdin)
	for paths.Scan() {
		result, err := session.CallTool(ctx, &mcp.CallToolParams{Name: "read_secret", Arguments: map[string]any{"path": paths.Text()}})
		if err != nil {
			fmt.Printf("error %q\n", err)
			continue
		}
		for _, content := range result.Content {
			if text, ok := content.(*mcp.TextContent); ok {
				fmt.Printf("result %q\n", text.Text)
			}
		}
	}
	return paths.Err()
}

// newOAuthHandler receives codes at a random port of the loopback interface, as native programs do.
func newOAuthHandler(clientID string) (*auth.AuthorizationCodeHandler, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	responses := make(chan url.Values, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) {
		responses <- r.URL.Query()
		fmt.Fprintln(w, "Return to the agent.")
	})
	go func() { log.Fatal(http.Serve(listener, mux)) }()

	config := &auth.AuthorizationCodeHandlerConfig{
		RedirectURL: "http://" + listener.Addr().String() + "/callback",
		AuthorizationCodeFetcher: func(_ context.Context, args *auth.AuthorizationArgs) (*auth.AuthorizationResult, error) {
			fmt.Println("open", args.URL)
			query := <-responses
			if query.Has("error") {
				return nil, fmt.Errorf("%s: %s", query.Get("error"), query.Get("error_description"))
			}
			return &auth.AuthorizationResult{Code: query.Get("code"), State: query.Get("state"), Iss: query.Get("iss")}, nil
		},
	}
	if clientID != "" {
		config.PreregisteredClient = &oauthex.ClientCredentials{ClientID: clientID}
	} else {
		config.DynamicClientRegistrationConfig = &auth.DynamicClientRegistrationConfig{
			Metadata: &oauthex.ClientRegistrationMetadata{
				ClientName: "agent", RedirectURIs: []string{config.RedirectURL}, TokenEndpointAuthMethod: "none",
				GrantTypes: []string{"authorization_code", "refresh_token"},
			},
		}
	}
	return auth.NewAuthorizationCodeHandler(config)
}
