// Package credentials reads the credentials of an OpenStack project from a clouds.yaml, an openrc file or OS_ variables. It sends no request.
//
// It does not use the parsers of gophercloud. They mix the environment into every file, which would send the worker's password to an
// address that a spec has chosen, and their errors quote values.
package credentials

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"
	"regexp"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Credentials log in to one project. They print without their secrets, and cannot be marshalled.
type Credentials struct {
	// Auth is valid for Keystone v3. IdentityEndpoint ends with /v3/, and AllowReauth is false.
	Auth gophercloud.AuthOptions
	// Endpoint has no region if neither the caller nor the credentials select one.
	Endpoint gophercloud.EndpointOpts
	// TLS is nil for the default. CA has the certificates of its RootCAs in PEM.
	TLS *tls.Config
	CA  []byte
	// ImageFormat is the image_format of a clouds.yaml in lower case, or empty.
	ImageFormat string
	// Source says where they were found, for messages.
	Source string
}

// Equal reports whether two credentials log in and connect in the same way.
func (c Credentials) Equal(other Credentials) bool {
	verifies := func(c Credentials) bool { return c.TLS == nil || !c.TLS.InsecureSkipVerify }
	same := verifies(c) == verifies(other)
	c.TLS, c.Source, other.TLS, other.Source = nil, "", nil, ""
	return same && reflect.DeepEqual(c, other)
}

// Format prints the source, whatever the verb.
func (c Credentials) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "credentials from %s", c.Source)
}

// MarshalText refuses, so that credentials reach neither JSON nor a log.
func (c Credentials) MarshalText() ([]byte, error) {
	return nil, errors.New("credentials cannot be marshalled")
}

const op = "read the credentials for OpenStack"

// Find returns the credentials in value, which is the text of a clouds.yaml or an openrc file. Nothing in the environment applies to it.
// If value is empty, Find looks where the openstack client does. Profile names a cloud of a clouds.yaml, and region overrides that of the
// credentials; both may be empty. Files are read at every call.
//
// Errors: Unauthorized if credentials or their secret are missing, Invalid if they cannot be used. They never quote a secret.
func Find(value secrets.Value, profile, region string) (Credentials, error) {
	var s settings
	var err error
	if value.Empty() {
		s, err = fromChain(profile, region)
	} else {
		s, err = fromValue(value.Reveal(), profile, region)
	}
	if err != nil {
		return Credentials{}, err
	}
	return s.credentials(cmp.Or(region, s.text("region_name")))
}

var shellAssignment = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?OS_[A-Z_]+=`)

func fromValue(data []byte, profile, region string) (settings, error) {
	const source = "spec.cloud.credentials"
	text, err := textOf(source, data)
	if err != nil {
		return settings{}, err
	}
	if shellAssignment.Match(text) {
		return readOpenRC(source, string(text)), nil
	}
	all, err := readClouds(source, text)
	if err != nil {
		return settings{}, err
	}
	if len(all) == 0 {
		return settings{}, invalid(source, 0, "is neither a clouds.yaml with a cloud under the key clouds, nor an openrc file with OS_AUTH_URL; "+
			"refer to the whole file, as the cloud's dashboard offers it")
	}
	return all.choose(source, profile, region, "remove the others from the file")
}

// textOf returns a file as UTF-8 with Unix line ends.
func textOf(source string, data []byte) ([]byte, error) {
	if why := decode.ForeignFile(data); why != "" {
		return nil, invalid(source, 0, "%s", why)
	}
	text, bad := input.Text(data)
	if bad != nil {
		return nil, invalid(source, bad.Line, "%s", bad.Reason)
	}
	return text, nil
}

// invalid reports a problem in a line of a source; line is 0 if it has none.
func invalid(source string, line int, format string, args ...any) *fault.Error {
	if line > 0 {
		source += fmt.Sprintf(", line %d", line)
	}
	return fault.New(fault.Invalid, op, "%s: %s", source, fmt.Sprintf(format, args...))
}
