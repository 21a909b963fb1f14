package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// object is a JSON object.
type object = map[string]any

// request is a call of the API. Its path starts with the name of a mount, "sys/" or "auth/".
type request struct {
	method, path string
	body         object
}

func get(path string) request               { return request{http.MethodGet, path, nil} }
func post(path string, body object) request { return request{http.MethodPost, path, body} }
func remove(path string) request            { return request{http.MethodDelete, path, nil} }

// response holds the parts of an answer that are compared or reported.
type response struct {
	status    int
	Data      object   `json:"data"`
	Errors    []string `json:"errors"`
	LeaseID   string   `json:"lease_id"`
	Renewable bool     `json:"renewable"`
	Auth      struct {
		Token string `json:"client_token"`
	} `json:"auth"`
}

func (r response) accepted() bool { return r.status/100 == 2 }

// text returns a field of the data, or "" if the field is not a string.
func (r response) text(field string) string {
	text, _ := r.Data[field].(string)
	return text
}

// outcome returns the status with the error messages, on one line.
func (r response) outcome() string {
	words := []string{fmt.Sprint(r.status)}
	return strings.Join(append(words, strings.Fields(strings.Join(r.Errors, " "))...), " ")
}

// server is Grove or the peer.
type server struct {
	address, token string
}

// send returns an error only if the server gives no answer of the API. It follows no redirects.
func (s server) send(r request) (response, error) {
	var body io.Reader
	if r.body != nil {
		body = strings.NewReader(encode(r.body))
	}
	call, err := http.NewRequest(r.method, strings.TrimSuffix(s.address, "/")+"/v1/"+r.path, body)
	if err != nil {
		return response{}, err
	}
	call.Header.Set("X-Vault-Token", s.token)
	client := http.Client{
		Timeout:       time.Minute,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	answer, err := client.Do(call)
	if err != nil {
		return response{}, err
	}
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	result := response{status: answer.StatusCode}
	if err == nil && len(content) > 0 {
		err = json.Unmarshal(content, &result)
	}
	if err != nil {
		return response{}, fmt.Errorf("%s %s: status %d: %w", r.method, call.URL, result.status, err)
	}
	return result, nil
}

// encode returns the JSON of a value, with sorted keys.
func encode(value any) string {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err) // all values are literals or decoded JSON
	}
	return strings.TrimSpace(buffer.String())
}
