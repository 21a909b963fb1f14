package testservices

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Reviewer is the bearer token that may review other tokens.
const Reviewer = "the.reviewers.token"

// Kubernetes is a fake API server. It serves authentication.k8s.io/v1 TokenReviews and namespaces.
type Kubernetes struct {
	server
	key    *ecdsa.PrivateKey
	mu     sync.Mutex
	issued map[string]Account           // by token; deleted accounts are not in it
	labels map[string]map[string]string // by namespace; only these namespaces exist
}

// Account is a service account. Audience is the audience of its tokens.
type Account struct{ Namespace, Name, UID, Audience string }

// NewKubernetes runs a fake API server until the end of the test.
func NewKubernetes(t testing.TB) *Kubernetes {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	k := &Kubernetes{key: key, issued: map[string]Account{}, labels: map[string]map[string]string{}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /apis/authentication.k8s.io/v1/tokenreviews", k.review)
	mux.HandleFunc("GET /api/v1/namespaces/{name}", k.namespace)
	k.start(t, true, mux)
	return k
}

// PublicKey returns the key that verifies tokens, in PEM.
func (k *Kubernetes) PublicKey() string {
	b, err := x509.MarshalPKIXPublicKey(&k.key.PublicKey)
	if err != nil {
		k.t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: b}))
}

// Issue returns a token for a. The token is valid for an hour from now.
func (k *Kubernetes) Issue(a Account, now time.Time) string {
	k.t.Helper()
	text := k.Sign(Claims(a, now))
	k.mu.Lock()
	defer k.mu.Unlock()
	k.issued[text] = a
	return text
}

// Claims returns the claims of a projected service account token.
func Claims(a Account, now time.Time) map[string]any {
	return map[string]any{
		"iss": "https://kubernetes.default.svc.cluster.local",
		"sub": "system:serviceaccount:" + a.Namespace + ":" + a.Name, "aud": []string{a.Audience},
		"iat": now.Unix(), "nbf": now.Unix(), "exp": now.Add(time.Hour).Unix(),
		"kubernetes.io": map[string]any{
			"namespace": a.Namespace, "serviceaccount": map[string]string{"name": a.Name, "uid": a.UID},
		},
	}
}

// Sign returns a signed token without registering it, so a TokenReview rejects it.
func (k *Kubernetes) Sign(claims map[string]any) string {
	k.t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: k.key}, nil)
	if err != nil {
		k.t.Fatal(err)
	}
	text, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		k.t.Fatal(err)
	}
	return text
}

// Legacy issues a Secret-based token, which has prefixed claim names and no audience or expiry.
func (k *Kubernetes) Legacy(a Account, secret string) string {
	k.t.Helper()
	const prefix = "kubernetes.io/serviceaccount/"
	text := k.Sign(map[string]any{
		"iss": "kubernetes/serviceaccount", prefix + "namespace": a.Namespace, prefix + "service-account.name": a.Name,
		prefix + "service-account.uid": a.UID, prefix + "secret.name": secret,
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.issued[text] = a
	return text
}

// Delete deletes an account: none of its tokens is valid any more.
func (k *Kubernetes) Delete(a Account) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for text, account := range k.issued { // order: the deletions are independent
		if account == a {
			delete(k.issued, text)
		}
	}
}

// Label sets the labels of a namespace, and creates the namespace if needed.
func (k *Kubernetes) Label(namespace string, labels map[string]string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.labels[namespace] = labels
}

// namespace serves a namespace. Only Reviewer has access.
func (k *Kubernetes) namespace(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	name := r.PathValue("name")
	labels, ok := k.labels[name]
	switch {
	case r.Header.Get("Authorization") != "Bearer "+Reviewer:
		writeJSON(w, http.StatusForbidden, map[string]any{
			"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Forbidden", "code": 403,
		})
	case !ok:
		writeJSON(w, http.StatusNotFound, map[string]any{
			"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404,
		})
	default:
		writeJSON(w, http.StatusOK, map[string]any{
			"kind": "Namespace", "apiVersion": "v1", "metadata": map[string]any{"name": name, "labels": labels},
		})
	}
}

func (k *Kubernetes) accountOf(text string) (Account, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	a, ok := k.issued[text]
	return a, ok
}

// review serves a TokenReview. The caller must be authorized, and the token must have one of the
// requested audiences.
func (k *Kubernetes) review(w http.ResponseWriter, r *http.Request) {
	bearer, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if _, own := k.accountOf(bearer); !own && bearer != Reviewer {
		writeJSON(w, http.StatusUnauthorized, map[string]any{
			"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Unauthorized", "code": 401,
		})
		return
	}
	var request struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Spec       struct {
			Token     string   `json:"token"`
			Audiences []string `json:"audiences"`
		} `json:"spec"`
	}
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(&request); err != nil || request.APIVersion != "authentication.k8s.io/v1" ||
		request.Kind != "TokenReview" || r.Header.Get("Content-Type") != "application/json" {
		k.t.Errorf("not a TokenReview: %+v %v", request, err)
	}
	status := map[string]any{
		"user": map[string]any{}, "error": "[invalid bearer token, service account token has been invalidated]",
	}
	a, ok := k.accountOf(request.Spec.Token)
	if ok && (a.Audience == "" || len(request.Spec.Audiences) == 0 ||
		slices.Contains(request.Spec.Audiences, a.Audience)) {
		status = map[string]any{"authenticated": true, "user": map[string]any{
			"username": "system:serviceaccount:" + a.Namespace + ":" + a.Name, "uid": a.UID,
			"groups": []string{"system:serviceaccounts"},
		}}
		switch {
		case len(request.Spec.Audiences) == 0:
			status["audiences"] = []string{"https://kubernetes.default.svc"} // the default audience
		case a.Audience != "":
			status["audiences"] = []string{a.Audience}
		}
	}
	writeJSON(w, http.StatusCreated, map[string]any{
		"kind": "TokenReview", "apiVersion": "authentication.k8s.io/v1", "metadata": map[string]any{},
		"spec": request.Spec, "status": status,
	})
}
