package transit

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

var (
	exportFields        = engine.Fields{"format": engine.Text}
	wrappedExportFields = engine.Fields{"hash": engine.Text}

	errNotExportable = engine.Invalid("private key material is not exportable: the key lacks the setting exportable")
)

func (b *backend) export(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.findKey(rq, rq.Text("name"))
	if k == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	part, format := rq.Text("type"), rq.Text("format")
	supported, known := map[string]bool{
		"encryption-key": k.typ.encrypts(), "signing-key": k.typ.signs(), "hmac-key": true, "public-key": k.typ.signs(),
		"certificate-chain": k.typ.signs(),
	}[part]
	isRaw := part == "hmac-key" || !k.typ.signs()
	switch {
	case !known:
		return nil, engine.Invalid("invalid export type %.64q; allowed: encryption-key, signing-key, hmac-key, "+
			"public-key, certificate-chain", part)
	case !k.Exportable && part != "public-key" && part != "certificate-chain":
		return nil, errNotExportable
	case !supported:
		return nil, engine.Invalid("a key of the type %s has no %s", k.typ.name, part)
	case part == "certificate-chain": // always PEM
	case format == "", format == "raw" && (isRaw || k.typ == ed25519Type), (format == "der" || format == "pem") && !isRaw:
	default:
		return nil, engine.Invalid("invalid format %.64q: symmetric keys have raw, RSA and ECDSA keys der and pem, "+
			"and Ed25519 keys all three", format)
	}
	return k.exportVersions(ctx, func(v *version) (text string, err error) {
		switch part {
		case "hmac-key":
			text = base64.StdEncoding.EncodeToString(v.HMAC)
		case "certificate-chain":
			text = formatChain(v.chain)
		case "public-key":
			text = v.formatPublic(format)
		default:
			text, err = v.formatSecret(format)
		}
		if !k.typ.isRSA() { // as in Vault
			text = strings.TrimSpace(text)
		}
		return text, err
	})
}

// exportWrapped exports a key in the form that the import of another mount takes.
func (b *backend) exportWrapped(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	if !k.Exportable {
		return nil, errNotExportable
	}
	h, err := parseOAEPHash(rq.Text("hash"))
	if err != nil {
		return nil, err
	}
	destination, err := b.findKey(rq, rq.Text("destination"))
	if destination == nil || !destination.typ.isRSA() {
		return nil, cmp.Or(err, engine.Invalid("the destination must be an RSA key of this mount"))
	}
	_, to, err := destination.versionForUse(0)
	if err != nil {
		return nil, err
	}
	return k.exportVersions(ctx, func(v *version) (string, error) {
		if len(v.Key) == 0 {
			return "", nil
		}
		wrapped, err := wrap(rq, to.public.(*rsa.PublicKey), h, v.Key)
		return base64.StdEncoding.EncodeToString(wrapped), err
	})
}

// exportVersions answers with the version that the path names, or with all that are in use.
func (k *key) exportVersions(ctx context.Context, format func(*version) (string, error)) (*engine.Response, error) {
	numbers := []int{k.Latest}
	if text := k.rq.Text("version"); text == "" {
		numbers = k.numbersFrom(k.MinDecryption)
	} else if text != "latest" {
		var err error
		if numbers[0], err = strconv.Atoi(strings.TrimPrefix(text, "v")); err != nil {
			return nil, engine.Invalid("invalid key version %.64q: want a number or latest", text)
		}
	}
	if err := k.reserveToShow(k.storedBytes(numbers)); err != nil {
		return nil, err
	}
	keys, turns := map[string]string{}, turnsOf(k.rq)
	defer turns.stop()
	for _, n := range numbers {
		if err := turns.wait(ctx); err != nil {
			return nil, err
		}
		v, err := k.versionForReading(n)
		if err != nil {
			return nil, err
		}
		if keys[strconv.Itoa(n)], err = format(v); err != nil {
			return nil, err
		}
	}
	return &engine.Response{Data: result{"name": k.name, "type": k.typ.name, "keys": keys}}, nil
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (v *version) formatPublic(format string) string {
	if public, ok := v.public.(ed25519.PublicKey); ok && (format == "" || format == "raw") {
		return base64.StdEncoding.EncodeToString(public)
	}
	if format == "der" {
		return base64.StdEncoding.EncodeToString(v.publicDER)
	}
	return encodePEM("PUBLIC KEY", v.publicDER)
}

// formatSecret returns "" for a version that has only a public key.
func (v *version) formatSecret(format string) (string, error) {
	switch {
	case v.private == nil, format == "der":
		return base64.StdEncoding.EncodeToString(v.Key), nil
	case format == "pem":
		return encodePEM("PRIVATE KEY", v.Key), nil
	}
	switch private := v.private.(type) {
	case *rsa.PrivateKey:
		return encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(private)), nil
	case *ecdsa.PrivateKey:
		der, err := x509.MarshalECPrivateKey(private)
		return encodePEM("EC PRIVATE KEY", der), err
	}
	return base64.StdEncoding.EncodeToString(v.private.(ed25519.PrivateKey)), nil
}
