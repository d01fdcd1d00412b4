package aws

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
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
	body := form.Encode()
	req, err := http.NewRequestWithContext(context.WithValue(ctx, queryAction{}, c.service+":"+action), http.MethodPost, c.url, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	keys, err := c.credentials.Retrieve(ctx)
	if err != nil {
		return err
	}
	sum := sha256.Sum256([]byte(body))
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, hex.EncodeToString(sum[:]), c.service, c.region, time.Now()); err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	answer, err := io.ReadAll(resp.Body)
	if closed := resp.Body.Close(); err == nil {
		err = closed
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
	return &awshttp.ResponseError{
		RequestID: refused.RequestID, ResponseError: &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: resp}, Err: err},
	}
}
