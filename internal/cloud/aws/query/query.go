// Package query signs and sends the requests to services of AWS for which Ichor has no client of the SDK. Such a client would add
// megabytes to the worker for a few actions (5 MB for IAM), because the linker keeps all of them.
package query

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Client calls one service. Its errors have the form of those of the SDK's clients.
type Client struct {
	Service, Version string
	HTTP             *http.Client
	Credentials      sdk.CredentialsProvider
	URL              string
	Region           string // for signatures
}

type actionKey struct{}

// Action returns the action of a request as policies name it, if a Client has made the request.
func Action(r *http.Request) (string, bool) {
	action, ok := r.Context().Value(actionKey{}).(string)
	return action, ok
}

// Do makes one request with the Query protocol. parameters are names and values in turn. out, which may be nil, gets the answer.
func (c *Client) Do(ctx context.Context, out any, action string, parameters ...string) error {
	form := url.Values{"Action": {action}, "Version": {c.Version}}
	for i := 0; i < len(parameters); i += 2 {
		if parameters[i+1] != "" {
			form.Set(parameters[i], parameters[i+1])
		}
	}
	resp, answer, err := c.post(ctx, action, http.Header{"Content-Type": {"application/x-www-form-urlencoded; charset=utf-8"}}, form.Encode())
	if resp == nil {
		return err
	}
	if err == nil && resp.StatusCode == http.StatusOK {
		if out == nil {
			return nil
		}
		return xml.Unmarshal(answer, out)
	}
	var refused struct {
		Code      string `xml:"Error>Code"`
		Message   string `xml:"Error>Message"`
		RequestID string `xml:"RequestId"`
	}
	if err == nil {
		err = xml.Unmarshal(answer, &refused)
	}
	if err == nil {
		err = &smithy.GenericAPIError{Code: refused.Code, Message: refused.Message}
	}
	return resp.wrap(refused.RequestID, err)
}

// DoJSON makes one request with the JSON protocol. The version of the client is the prefix of its targets.
func (c *Client) DoJSON(ctx context.Context, out any, action string, in any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {c.Version + "." + action}}
	resp, answer, err := c.post(ctx, action, header, string(body))
	if resp == nil {
		return err
	}
	var refused struct {
		Type    string `json:"__type"`
		Message string
	}
	if err == nil && resp.StatusCode == http.StatusOK {
		if err = json.Unmarshal(answer, out); err == nil {
			return nil
		}
	}
	if err == nil {
		err = json.Unmarshal(answer, &refused)
	}
	if err == nil { // the type of an error may begin with a namespace
		err = &smithy.GenericAPIError{Code: refused.Type[strings.LastIndexByte(refused.Type, '#')+1:], Message: refused.Message}
	}
	return resp.wrap(resp.Header.Get("X-Amzn-Requestid"), err)
}

// closedResponse is a response whose body has been read.
type closedResponse struct{ *http.Response }

// wrap returns an error in the form of the SDK's clients.
func (r *closedResponse) wrap(requestID string, err error) error {
	return &awshttp.ResponseError{
		RequestID: requestID, ResponseError: &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: r.Response}, Err: err},
	}
}

// post signs and sends one request, and reads the body of the response. The response is nil if there was none.
func (c *Client) post(ctx context.Context, action string, header http.Header, body string) (*closedResponse, []byte, error) {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, actionKey{}, c.Service+":"+action), http.MethodPost, c.URL, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header = header
	keys, err := c.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, cluster.Digest([]byte(body)), c.Service, c.Region, time.Now()); err != nil {
		return nil, nil, err
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, nil, err
	}
	answer, err := io.ReadAll(resp.Body)
	if closed := resp.Body.Close(); err == nil {
		err = closed
	}
	return &closedResponse{resp}, answer, err
}
