package credentials

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// identityVersion matches what people copy with the address of Keystone.
var identityVersion = regexp.MustCompile(`(?:/v[23](?:\.[0-9]+)?(?:/auth/tokens)?)?/*$`)

// hostLabel matches the regions that cannot lead an auth_url, and with it the secret, to another domain. A spec chooses the region.
var hostLabel = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// identityEndpoint returns the address of Keystone v3. As in openstacksdk, it may depend on the region.
func (s settings) identityEndpoint(region string) (string, error) {
	const placeholder = "{region_name}"
	v := s.first("auth_url")
	switch {
	case v.unknown != "":
		return "", v.invalid(v.unknown)
	case v.text == "" && s.first("profile", "cloud").isSet() && !s.variables:
		return "", s.missing(fault.Invalid, "auth_url", "Ichor does not read the profiles of vendors, so add the address of the cloud's identity service")
	case region == "" && len(s.regions) > 1 && (v.text == "" || strings.Contains(v.text, placeholder)):
		return "", invalid(s.source, 0, "each region has its own auth_url; set spec.cloud.region to one of %s",
			strings.Join(slices.Sorted(maps.Keys(s.regions)), ", "))
	case v.text == "":
		return "", s.missing(fault.Invalid, "auth_url", "add the address of the cloud's identity service")
	case region == "" && strings.Contains(v.text, placeholder):
		return "", v.invalid("depends on the region; set spec.cloud.region")
	case strings.Contains(v.text, placeholder) && !hostLabel.MatchString(region):
		return "", v.invalid("depends on the region, so spec.cloud.region may have only letters, digits, hyphens and underscores")
	}
	u, err := url.Parse(strings.ReplaceAll(strings.TrimSpace(v.text), placeholder, region))
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return "", v.invalid("is not the address of an identity service; write it like https://keystone.example.com:5000/v3")
	}
	return u.Scheme + "://" + u.Host + identityVersion.ReplaceAllString(u.EscapedPath(), "") + "/v3/", nil
}

func (s settings) availability() (gophercloud.Availability, error) {
	v := s.first("interface", "endpoint_type")
	switch a := gophercloud.Availability(strings.TrimSuffix(strings.ToLower(strings.TrimSpace(v.text)), "url")); {
	case v.unknown != "":
		return "", v.invalid(v.unknown)
	case a == "":
		return gophercloud.AvailabilityPublic, nil
	case a == gophercloud.AvailabilityPublic, a == gophercloud.AvailabilityInternal, a == gophercloud.AvailabilityAdmin:
		return a, nil
	}
	return "", v.invalid("must be public, internal or admin")
}

// tls returns nil for the default, and otherwise also the certificates of cacert.
func (s settings) tls() (*tls.Config, []byte, error) {
	if v := s.first("cert", "key"); v.isSet() {
		return nil, nil, v.invalid("is for a client certificate, which Ichor does not support; remove it if the cloud does not require one")
	}
	verify, err := s.boolean("verify", true)
	if err != nil {
		return nil, nil, err
	}
	insecure, err := s.boolean("insecure", false)
	if err != nil {
		return nil, nil, err
	}
	if insecure || !verify {
		return &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}, nil, nil //nolint:gosec // The user's file asks for it.
	}
	v := s.first("cacert")
	if !v.isSet() {
		return nil, nil, nil
	}
	ca, err := certificates(v)
	if err != nil {
		return nil, nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}, ca, nil
}

// boolean accepts the spellings of YAML 1.1, which the openstack client reads.
func (s settings) boolean(key string, unset bool) (bool, error) {
	switch strings.ToLower(s.text(key)) {
	case "":
		return unset, s.known(key)
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, s.first(key).invalid("must be true or false; the file of a CA belongs in cacert")
}

// certificates returns those in the file that a setting names, or in the setting itself. It drops everything else, such as a key: a spec may
// have chosen the file, and the result is copied into its cluster.
func certificates(v setting) ([]byte, error) {
	if v.unknown != "" {
		return nil, v.invalid(v.unknown)
	}
	rest := []byte(v.text)
	if !strings.Contains(v.text, "-----BEGIN ") {
		var err error
		if rest, err = readFile(expandHome(strings.TrimSpace(v.text))); err != nil {
			return nil, v.invalid("names a file that cannot be read (" + err.Error() + "); write an absolute path that exists where the worker runs")
		}
	}
	var out []byte
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})...)
		}
	}
	if len(out) == 0 {
		return nil, v.invalid("has no certificate; name a file in PEM, which begins with -----BEGIN CERTIFICATE-----")
	}
	return out, nil
}
