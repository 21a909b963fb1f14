package awsiam

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// caller is the principal that has signed a login.
type caller struct {
	principal
	arn      string // as STS reports it
	uniqueID string // without the name of a session
	fullARN  string // with the path; "" until IAM was asked
}

var uniqueID = lazyregexp.New(`^\w{1,128}$`)

var errNoIdentity = engine.Unreachable("STS does not answer with the identity of one caller: check sts_endpoint")

// parseCaller reads the answer to GetCallerIdentity. Other answers of STS repeat text that a client has
// chosen, so this one must be the whole document and have each value once.
func parseCaller(body []byte) (*caller, error) {
	var answer struct {
		XMLName xml.Name `xml:"GetCallerIdentityResponse"`
		Results []struct {
			ARN     []string `xml:"Arn"`
			UserID  []string `xml:"UserId"`
			Account []string `xml:"Account"`
		} `xml:"GetCallerIdentityResult"`
	}
	if decodeDocument(body, &answer) != nil || len(answer.Results) != 1 {
		return nil, errNoIdentity
	}
	r := answer.Results[0]
	if len(r.ARN) != 1 || len(r.UserID) != 1 || len(r.Account) != 1 {
		return nil, errNoIdentity
	}
	p, err := parseARN(r.ARN[0])
	if err != nil {
		return nil, engine.Invalid("the caller cannot log in: %v", err)
	}
	id, _, _ := strings.Cut(r.UserID[0], ":")
	if p.account != r.Account[0] || !uniqueID.MatchString(id) {
		return nil, errNoIdentity
	}
	return &caller{principal: p, arn: r.ARN[0], uniqueID: id}, nil
}

var errNoDocument = errors.New("the text is not one XML document")

// decodeDocument is xml.Unmarshal, which would skip any text around the first element.
func decodeDocument[T any](body []byte, into *T) error {
	d, decoded := xml.NewDecoder(bytes.NewReader(body)), false
	for {
		next, err := d.Token()
		if errors.Is(err, io.EOF) && decoded {
			return nil
		}
		switch t := next.(type) {
		case xml.StartElement:
			if decoded || d.DecodeElement(into, &t) != nil {
				return errNoDocument
			}
			decoded = true
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return errNoDocument
			}
		case xml.ProcInst:
		default:
			return errNoDocument
		}
	}
}
