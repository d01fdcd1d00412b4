package openstack

import (
	"cmp"
	"net/http"

	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// States for the effect faults.ErrorState. With any other, a created server fails with that text as its message.
const (
	// NoHost and OverQuota fail a created server when it is scheduled.
	NoHost    = "No valid host was found. "
	OverQuota = "Quota exceeded for instances: Requested 1, but already used 10 of 10 instances"
	// CellDown serves one request to Nova as SetCellDown does.
	CellDown = "cell down"
)

// WithFaults returns the cloud behind a new injector, which also delays and logs the requests. The effects Quota, Image404 and BadDelete
// answer as Nova does. Others without a Body answer as a proxy does.
func (c *Cloud) WithFaults() (http.Handler, *faults.Injector) {
	in := faults.New(c.clock, latency, nil)
	return in.WrapAs(c, latency, canned), in
}

func canned(f *faults.Fault) (status int, contentType string, body []byte) {
	a := answer{status: cmp.Or(f.Status, http.StatusInternalServerError)}
	switch f.Effect {
	case faults.Quota:
		a = novaError(http.StatusForbidden, OverQuota)
	case faults.Image404:
		a = noImage
	case faults.BadDelete:
		a = novaError(http.StatusConflict, "Instance is locked")
	case faults.JSON429:
		a = novaError(http.StatusTooManyRequests, "This request was rate-limited.")
	case faults.HTML429:
		a.status = http.StatusTooManyRequests
	case faults.Window503:
		a.status = http.StatusServiceUnavailable
	}
	switch {
	case f.Body != "":
		return cmp.Or(f.Status, a.status), "application/json", []byte(f.Body)
	case a.status == http.StatusUnauthorized:
		return a.status, "application/json", encode(unauthorized.body)
	case a.body != nil:
		return a.status, "application/json", encode(a.body)
	}
	return a.status, "text/html", []byte("<html><body><h1>" + http.StatusText(a.status) + "</h1></body></html>\n")
}
