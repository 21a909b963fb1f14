package pemfile

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"slices"
)

// The types of containers.
const (
	pkcs7  = "PKCS7"
	pkcs12 = "PKCS12"
)

// maxElements bounds the values that are read of one ASN.1 structure. A field of 1 MiB has room for
// fewer certificates, so no bundle loses any.
const maxElements = 10_000

// IsDER reports whether a file is a binary certificate, request, list or key, or a container of them.
func IsDER(file []byte) bool { return typeOf(file) != "" }

// decodeDER reads one value, or several in a row.
func decodeDER(der []byte) (blocks []*pem.Block, err error) {
	if !IsDER(der) {
		return nil, errNoBlock
	}
	for _, value := range elements(der) {
		switch kind := typeOf(value.FullBytes); kind {
		case "":
			return blocks, errors.New("unknown data follows the DER")
		case pkcs12:
			return nil, errors.New("the file is in PKCS #12: convert it with openssl pkcs12 -nodes -in FILE")
		case pkcs7:
			return decodePKCS7(value.FullBytes)
		default:
			blocks = append(blocks, &pem.Block{Type: kind, Bytes: value.FullBytes})
		}
	}
	return blocks, nil
}

// elements returns the values at the start of der, or none if there are too many.
func elements(der []byte) (values []asn1.RawValue) {
	for range maxElements {
		var value asn1.RawValue
		var err error
		if der, err = asn1.Unmarshal(der, &value); err != nil {
			return values
		}
		values = append(values, value)
	}
	return nil
}

// fieldsOf returns the fields of the SEQUENCE at the start of der.
func fieldsOf(der []byte) []asn1.RawValue {
	if all := elements(der); len(all) > 0 && all[0].Tag == asn1.TagSequence && all[0].Class == asn1.ClassUniversal {
		return elements(all[0].Bytes)
	}
	return nil
}

// typeOf tells the type of a value by its tags, because parsing a key can take long. It returns "" for
// an unknown type.
func typeOf(der []byte) string {
	fields := fieldsOf(der)
	if len(fields) < 2 {
		return ""
	}
	switch [2]int{fields[0].Tag, fields[1].Tag} {
	case [2]int{asn1.TagOID, 0}:
		return pkcs7
	case [2]int{asn1.TagSequence, asn1.TagSequence}:
		return typeOfSigned(elements(fields[0].Bytes))
	case [2]int{asn1.TagSequence, asn1.TagBitString}:
		return "PUBLIC KEY"
	case [2]int{asn1.TagSequence, asn1.TagOctetString}:
		return "ENCRYPTED " + PrivateKey
	case [2]int{asn1.TagInteger, asn1.TagOctetString}:
		return "EC " + PrivateKey
	case [2]int{asn1.TagInteger, asn1.TagInteger}:
		if len(fields) == 2 {
			return "RSA PUBLIC KEY"
		}
		return "RSA " + PrivateKey
	case [2]int{asn1.TagInteger, asn1.TagSequence}:
		if string(fields[0].Bytes) == "\x03" { // the version
			return pkcs12
		}
		return PrivateKey
	}
	return ""
}

// typeOfSigned tells the type by the signed fields. Only a list has a bare time among them, and a
// request has at most four.
func typeOfSigned(fields []asn1.RawValue) string {
	isTime := func(v asn1.RawValue) bool { return v.Tag == asn1.TagUTCTime || v.Tag == asn1.TagGeneralizedTime }
	switch {
	case slices.ContainsFunc(fields, isTime):
		return CRL
	case len(fields) <= 4:
		return Request
	}
	return Certificate
}

// decodePKCS7 returns the certificates and lists of a SignedData (RFC 2315, 9.1). They have no order
// there, so it puts the CAs last: callers take the first certificate for the subject of the file.
func decodePKCS7(der []byte) ([]*pem.Block, error) {
	var signedData []asn1.RawValue
	if fields := fieldsOf(der); len(fields) == 2 {
		signedData = fieldsOf(fields[1].Bytes)
	}
	var leaves, rest []*pem.Block
	for _, field := range signedData {
		if field.Class != asn1.ClassContextSpecific {
			continue
		}
		for _, value := range elements(field.Bytes) {
			block := &pem.Block{Type: Certificate, Bytes: value.FullBytes}
			if field.Tag == 1 {
				block.Type = CRL
			}
			if c, err := x509.ParseCertificate(block.Bytes); err == nil && !c.IsCA {
				leaves = append(leaves, block)
			} else {
				rest = append(rest, block)
			}
		}
	}
	if len(leaves)+len(rest) == 0 {
		return nil, errors.New("the PKCS #7 has no certificate in DER: convert it with openssl pkcs7 -print_certs -in FILE")
	}
	return append(leaves, rest...), nil
}
