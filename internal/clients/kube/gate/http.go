package gate

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

const (
	// gateTimeout bounds one request of a gate with its redirects: a service that
	// takes longer is not healthy.
	gateTimeout = 10 * time.Second
	// gateRedirects is how many redirects a gate follows.
	gateRedirects = 3
)

var (
	errOtherHost        = errors.New("it redirects to another host or scheme, which a gate does not follow")
	errTooManyRedirects = errors.New("it redirects too often")
	errMetadata         = errors.New("its address is that of a cloud metadata service, which holds the credentials of machines")
)

// httpGate asks a URL once and looks at the status only: the body may be
// anything.
func httpGate(ctx context.Context, op string, g upgradeplan.Gate) error {
	target, err := gateURL(op, g)
	if err != nil {
		return err
	}
	want := g.Status
	if want == 0 {
		want = http.StatusOK
	}
	shown := target.Scheme + "://" + target.Host // path and query may hold a token

	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, g.URL, http.NoBody)
	if err != nil {
		return fault.New(fault.Invalid, op, "%s cannot be requested", shown)
	}
	req.Header.Set("User-Agent", kube.FieldManager)
	client := &http.Client{Transport: gateTransport(), CheckRedirect: func(next *http.Request, via []*http.Request) error {
		wanted := g.Status >= 300 && g.Status < 400
		switch {
		case wanted:
			return http.ErrUseLastResponse
		case next.URL.Host != target.Host || next.URL.Scheme != target.Scheme:
			return errOtherHost
		case len(via) > gateRedirects:
			return errTooManyRedirects
		}
		return nil
	}}
	resp, err := client.Do(req)
	if err != nil {
		reason := err
		if e, ok := errors.AsType[*url.Error](err); ok {
			reason = e.Err // without the URL
		}
		if errors.Is(err, errMetadata) {
			return fault.New(fault.Invalid, op, "%s was not requested: %s", shown, errMetadata)
		}
		return fault.New(fault.NotYet, op, "%s: %s", shown, reason)
	}
	if err := resp.Body.Close(); err != nil {
		return fault.New(fault.NotYet, op, "%s: the response was cut off", shown)
	}
	if resp.StatusCode != want {
		return fault.New(fault.NotYet, op, "%s answers %d, not %d", shown, resp.StatusCode, want)
	}
	return nil
}

// gateTransport sends the requests of gates that do not go through the Kubernetes API.
func gateTransport() http.RoundTripper {
	dialer := &net.Dialer{Control: refuseMetadata}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext,
		DisableKeepAlives: true, TLSHandshakeTimeout: gateTimeout, MaxResponseHeaderBytes: 64 << 10,
	}
}

// gateURL returns the URL of a gate. Error: Invalid when it must not be requested.
func gateURL(op string, g upgradeplan.Gate) (*url.URL, error) {
	target, err := url.Parse(g.URL)
	switch {
	case err != nil || target.Host == "" || target.Scheme != "http" && target.Scheme != "https":
		return nil, fault.New(fault.Invalid, op, "the URL is not one of http or https") // not repeated: it may hold a password
	case target.User != nil:
		return nil, fault.New(fault.Invalid, op, "the URL contains credentials, which would be stored with the gate")
	case g.Status != 0 && (g.Status < 200 || g.Status > 599):
		return nil, fault.New(fault.Invalid, op, "%d is not a final HTTP status", g.Status)
	}
	if ip, err := netip.ParseAddr(target.Hostname()); err == nil && isMetadataAddress(ip) { // a proxy would ask it for us
		return nil, fault.New(fault.Invalid, op, "it was not requested: %s", errMetadata)
	}
	return target, nil
}

// metadataIPv6 is where AWS serves the metadata of machines over IPv6
// (docs.aws.amazon.com, "Use the Instance Metadata Service").
var metadataIPv6 = netip.MustParseAddr("fd00:ec2::254")

// isMetadataAddress reports whether clouds serve the metadata of machines at an address.
func isMetadataAddress(ip netip.Addr) bool {
	ip = ip.Unmap()
	return ip.IsLinkLocalUnicast() || ip.WithZone("") == metadataIPv6
}

// refuseMetadata refuses addresses of metadata services, after names were resolved.
func refuseMetadata(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if isMetadataAddress(at.Addr()) {
		return errMetadata
	}
	return nil
}
