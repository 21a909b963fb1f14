package main

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
)

// addX509 replaces the certificates, CSRs and keys of an answer with their parsed properties.
func (f facts) addX509(r response) {
	var publicKey crypto.PublicKey
	if text := r.text("certificate"); text != "" {
		form, der := decodeFile(text, "CERTIFICATE")
		f["certificate"] = form
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			f["certificate"] = nil
		} else {
			publicKey = certificate.PublicKey
			f.addCertificate(certificate, r)
		}
	}
	if text := r.text("csr"); text != "" {
		form, der := decodeFile(text, "CERTIFICATE REQUEST")
		f["csr"] = form
		csr, err := x509.ParseCertificateRequest(der)
		if err != nil {
			f["csr"] = nil
		} else {
			publicKey = csr.PublicKey
			f["csr.subject"], f["csr.key"] = nameText(csr.RawSubject), keyText(csr.PublicKey)
			f["csr.algorithm"], f["csr.verifies"] = csr.SignatureAlgorithm.String(), csr.CheckSignature() == nil
			f.addExtensions("csr.", csr.Extensions)
		}
	}
	if text := r.text("private_key"); text != "" {
		f["private_key"] = privateKeyText(text, publicKey)
	}
	if text := r.text("issuing_ca"); text != "" {
		f["issuing_ca"] = issuerText(text, r)
	}
	if chain, ok := r.Data["ca_chain"].([]any); ok {
		issuers := []string{}
		for _, issuer := range chain {
			issuers = append(issuers, issuerText(fmt.Sprint(issuer), r))
		}
		f["ca_chain"] = issuers
	}
}

func (f facts) addCertificate(c *x509.Certificate, r response) {
	f["certificate.subject"], f["certificate.issuer"] = nameText(c.RawSubject), nameText(c.RawIssuer)
	f["certificate.not_before"], f["certificate.not_after"] = c.NotBefore, c.NotAfter
	f["certificate.key"], f["certificate.algorithm"] = keyText(c.PublicKey), c.SignatureAlgorithm.String()
	f["certificate.key_usage"] = fmt.Sprintf("%#x for %s", int(c.KeyUsage), c.PublicKeyAlgorithm)
	f["certificate.key_id_size"] = len(c.SubjectKeyId)
	f["certificate.serial_matches"] = serialText(c.SerialNumber) == r.text("serial_number")
	_, der := decodeFile(r.text("issuing_ca"), "CERTIFICATE")
	if issuer, err := x509.ParseCertificate(der); err == nil {
		f["certificate.verifies"] = c.CheckSignatureFrom(issuer) == nil
		f["certificate.names_issuer_key"] = bytes.Equal(c.AuthorityKeyId, issuer.SubjectKeyId)
	}
	f.addExtensions("certificate.", c.Extensions)
}

// addExtensions adds each extension as bytes, unless its order has no meaning or its value is random.
func (f facts) addExtensions(prefix string, extensions []pkix.Extension) {
	for _, e := range extensions {
		name, value := "extension_"+strings.ReplaceAll(e.Id.String(), ".", "_"), fmt.Sprintf("%x", e.Value)
		switch e.Id.String() {
		case "2.5.29.14", "2.5.29.35": // key IDs
			continue
		case "2.5.29.15":
			if prefix == "certificate." && e.Critical {
				continue // key_usage has the bits
			}
		case "2.5.29.17":
			name, value = "names", alternativeNames(e.Value)
		case "2.5.29.19":
			name = "basic_constraints"
		case "2.5.29.37":
			var usages []asn1.ObjectIdentifier
			if _, err := asn1.Unmarshal(e.Value, &usages); err == nil {
				slices.SortFunc(usages, slices.Compare)
				name, value = "ext_key_usage", fmt.Sprint(slices.CompactFunc(usages, slices.Equal))
			}
		}
		if e.Critical {
			value += " critical"
		}
		f[prefix+name] = value
	}
}

// alternativeNames returns the sorted set of names, each with its type.
func alternativeNames(der []byte) string {
	var values []asn1.RawValue
	if _, err := asn1.Unmarshal(der, &values); err != nil {
		return fmt.Sprintf("%x", der)
	}
	formats := map[int]string{0: "other:%x", 1: "email:%s", 2: "dns:%s", 6: "uri:%s", 7: "ip:%x"}
	var names []string
	for _, value := range values {
		if format, ok := formats[value.Tag]; ok {
			names = append(names, fmt.Sprintf(format, value.Bytes))
		} else {
			names = append(names, fmt.Sprintf("%x", value.FullBytes))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

// decodeFile returns the layout of PEM or of DER in base64, and the first block whose type ends with wanted.
func decodeFile(text, wanted string) (layout string, der []byte) {
	if der, err := base64.StdEncoding.DecodeString(text); err == nil {
		return "DER", der
	}
	var types []string
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		types = append(types, block.Type)
		if der == nil && strings.HasSuffix(block.Type, wanted) {
			der = block.Bytes
		}
	}
	if strings.HasSuffix(text, "\n") {
		types = append(types, "newline")
	}
	return strings.Join(types, ", "), der
}

func issuerText(text string, r response) string {
	layout, der := decodeFile(text, "CERTIFICATE")
	if _, own := decodeFile(r.text("certificate"), "CERTIFICATE"); bytes.Equal(der, own) {
		return layout + " itself"
	}
	issuer, err := x509.ParseCertificate(der)
	if err != nil {
		return err.Error()
	}
	return layout + " " + nameText(issuer.RawSubject)
}

func privateKeyText(text string, public crypto.PublicKey) string {
	layout, der := decodeFile(text, "PRIVATE KEY")
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err == nil {
		layout += " in PKCS #8"
	} else if key, err = x509.ParseECPrivateKey(der); err != nil {
		key, err = x509.ParsePKCS1PrivateKey(der)
	}
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return layout + ", unreadable"
	}
	if public != nil && !signer.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(public) {
		return layout + ", of another public key"
	}
	return layout
}

func nameText(der []byte) string {
	var name pkix.RDNSequence
	if _, err := asn1.Unmarshal(der, &name); err != nil {
		return err.Error()
	}
	return name.String()
}

func keyText(key crypto.PublicKey) string {
	switch key := key.(type) {
	case *rsa.PublicKey:
		return fmt.Sprint("RSA ", key.N.BitLen())
	case *ecdsa.PublicKey:
		return key.Params().Name
	}
	return fmt.Sprintf("%T", key)
}

func serialText(serial *big.Int) string {
	return strings.ReplaceAll(fmt.Sprintf("% x", serial.Bytes()), " ", ":")
}
