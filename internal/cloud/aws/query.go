package aws

import (
	"context"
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

// queryClient calls a service with the Query protocol. A client of the SDK would add megabytes to the worker for a few actions (5 MB
// for IAM), because the linker keeps all of them.
type queryClient struct {
	service, version string
	http             *http.Client
	credentials      sdk.CredentialsProvider
	url              string
	region           string // for signatures
}

// queryAction is the key of the action, as policies name it, in the context of a request.
type queryAction struct{}

// do makes one request. parameters are names and values in turn. out, which may be nil, gets the answer.
func (c *queryClient) do(ctx context.Context, out any, action string, parameters ...string) error {
	form := url.Values{"Action": {action}, "Version": {c.version}}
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

// closedResponse is a response whose body has been read.
type closedResponse struct{ *http.Response }

// wrap returns an error in the form of the SDK's clients.
func (r *closedResponse) wrap(requestID string, err error) error {
	return &awshttp.ResponseError{
		RequestID: requestID, ResponseError: &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: r.Response}, Err: err},
	}
}

// post signs and sends one request, and reads the body of the response. The response is nil if there was none.
func (c *queryClient) post(ctx context.Context, action string, header http.Header, body string) (*closedResponse, []byte, error) {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, queryAction{}, c.service+":"+action), http.MethodPost, c.url, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header = header
	keys, err := c.credentials.Retrieve(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, cluster.Digest([]byte(body)), c.service, c.region, time.Now()); err != nil {
		return nil, nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, nil, err
	}
	answer, err := io.ReadAll(resp.Body)
	if closed := resp.Body.Close(); err == nil {
		err = closed
	}
	return &closedResponse{resp}, answer, err
}
