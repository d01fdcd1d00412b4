package replica

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// silenceTimeout ends a connection on which nothing moves. A transfer may take as long as it needs.
const silenceTimeout = 20 * time.Second

// Open returns the folder of a URL s3://KEY:SECRET@BUCKET/PREFIX?region=…&endpoint=…, and sends no request. ca has the certificates that verify
// the server, in PEM; empty for the public ones.
//
// Litestream's own client takes no CA, waits a day for an answer, and reads the AWS settings of the environment, which are for other accounts.
func Open(rawURL, ca string) (Folder, error) {
	u, err := url.Parse(rawURL)
	if err != nil || u.Scheme != "s3" || u.User == nil || u.Query().Get("region") == "" {
		return Folder{}, fault.New(fault.Invalid, "", "the URL does not have the form s3://KEY:SECRET@BUCKET/PREFIX?region=REGION")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial, IdleConnTimeout: silenceTimeout / 2}
	if ca != "" {
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	secret, _ := u.User.Password()
	o := s3.Options{
		Region:     u.Query().Get("region"),
		HTTPClient: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: u.User.Username(), SecretAccessKey: secret}, nil
		}),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) { o.MaxBackoff, o.RateLimiter = 200*time.Millisecond, ratelimit.None }),
		// Many servers refuse checksums in trailers. All verify Content-MD5, and older ones require it for a deletion.
		APIOptions:                 []func(*middleware.Stack) error{smithyhttp.AddContentChecksumMiddleware},
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}
	if endpoint := u.Query().Get("endpoint"); endpoint != "" {
		o.BaseEndpoint, o.UsePathStyle = &endpoint, true
	}
	out := Folder{client: s3.New(o), bucket: u.Host}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		out = out.Sub(prefix)
	}
	return out, nil
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: silenceTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return impatient{conn}, nil
}

// impatient is a connection with the silenceTimeout.
type impatient struct{ net.Conn }

func (c impatient) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(silenceTimeout)) // only a closed one fails
	return c.Conn.Read(p)
}

func (c impatient) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(silenceTimeout)) // only a closed one fails
	return c.Conn.Write(p)
}

// refusals has the remedies for the error codes of S3 that no repetition fixes. The servers' own messages may repeat the key.
var refusals = map[string]string{
	"AccessDenied":                 "allow its key to list, read, write and delete the objects there",
	"InvalidAccessKeyId":           "correct the key in the URL",
	"SignatureDoesNotMatch":        "correct the secret in the URL",
	"NoSuchBucket":                 "create the bucket, or correct its name",
	"InvalidBucketName":            "correct the name of the bucket",
	"PermanentRedirect":            "correct the region in the URL",
	"AuthorizationHeaderMalformed": "correct the region in the URL",
	"RequestTimeTooSkewed":         "correct the clock of this machine or of the server",
}

// failed gives the error of a request its kind. That for a missing object is also fs.ErrNotExist.
func (f Folder) failed(verb string, err error) error {
	if err == nil {
		return nil
	}
	if answer, ok := errors.AsType[smithy.APIError](err); ok {
		code := answer.ErrorCode()
		if do, final := refusals[code]; final {
			return fault.New(fault.Invalid, "", "the bucket %s refuses to %s (%s); %s", f, verb, code, do)
		}
		out := fault.New(fault.Unavailable, "", "the bucket %s fails to %s (%.60q)", f, verb, code)
		if code == "NoSuchKey" {
			out.Err = fs.ErrNotExist
		}
		return out
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fault.New(fault.Invalid, "", "the bucket %s has a certificate that is not trusted (%v); refer to its CA in spec.kine.ca", f, cause.Err)
	}
	if cause, ok := errors.AsType[*url.Error](err); ok {
		err = cause.Err
	}
	return fault.New(fault.Unavailable, "", "the bucket %s does not answer: %v", f, err)
}

// IsAway reports whether an error may pass by itself.
func IsAway(err error) bool { return fault.Is(err, fault.Unavailable) }
