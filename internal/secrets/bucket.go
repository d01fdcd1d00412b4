package secrets

import (
	"cmp"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

var (
	// bucketURL takes a secret as it is, since those of AWS have slashes. Its groups are key, secret, bucket, prefix and parameters.
	bucketURL    = regexp.MustCompile(`^s3://([^:@/\s]+):([^@\s]+)@([A-Za-z0-9][\w.-]{1,61}[A-Za-z0-9])(/[^?@]*)?(?:\?([^@#\s]*))?$`)
	bucketPrefix = regexp.MustCompile(`^(/[\w-][\w.-]*)*$`)
	bucketRegion = regexp.MustCompile(`^[A-Za-z0-9-]{1,63}$`)
)

// ParseBucket is ParseDatabase for the bucket of a replica.
func ParseBucket(rawURL, ca Value) (Database, error) {
	u, problem := parseBucketURL(rawURL.RevealString())
	if problem != "" {
		return Database{}, wrongDatabase(cluster.KineURLField, problem)
	}
	out := Database{URL: NewValue([]byte(u.String()))}
	if ca.Empty() {
		return out, nil
	}
	if out.CA, problem = certificatesOf(ca.Reveal()); strings.HasPrefix(u.Query().Get("endpoint"), "http:") {
		problem = "has no effect, since the URL's endpoint has no TLS; write https there, or remove the CA"
	}
	if problem != "" {
		return Database{}, wrongDatabase(cluster.KineCAField, problem)
	}
	return out, nil
}

func parseBucketURL(text string) (u *url.URL, problem string) {
	const form = "for the datastore sqlite, its value must have the form s3://KEY:SECRET@BUCKET/PREFIX?region=REGION, with &endpoint=https://HOST " +
		"for other servers than those of AWS, and with @ and % in the secret percent-encoded"
	if len(text) > maxDatabaseURL {
		return nil, "its value is longer than " + strconv.Itoa(maxDatabaseURL) + " bytes; it must be one URL"
	}
	m := bucketURL.FindStringSubmatch(text)
	if m == nil {
		return nil, form
	}
	key, badKey := url.PathUnescape(m[1])
	secret, badSecret := url.PathUnescape(m[2])
	query, badQuery := url.ParseQuery(m[5])
	if cmp.Or(badKey, badSecret, badQuery) != nil {
		return nil, form
	}
	u = &url.URL{Scheme: "s3", User: url.UserPassword(key, secret), Host: m[3], Path: strings.TrimRight(m[4], "/")}
	if !bucketPrefix.MatchString(u.Path) {
		return nil, "the folders of its prefix may have only letters, digits and _ . -, and must not begin with a dot"
	}
	u.RawQuery, problem = completeBucketParameters(query)
	return u, problem
}

func completeBucketParameters(q url.Values) (query, problem string) {
	for name, values := range q {
		if name != "region" && name != "endpoint" || len(values) > 1 {
			return "", "its URL may have only the parameters region and endpoint, each once"
		}
	}
	if q.Has("endpoint") {
		e, err := url.Parse(q.Get("endpoint"))
		if err != nil || e.Scheme != "https" && e.Scheme != "http" || e.Hostname() == "" || e.User != nil || e.RawQuery+e.Fragment != "" {
			return "", "the endpoint in its URL must have the form https://HOST:PORT"
		}
		q.Set("endpoint", strings.TrimRight(e.String(), "/"))
		q.Set("region", cmp.Or(q.Get("region"), "us-east-1")) // servers without regions accept the default of S3
	}
	if !bucketRegion.MatchString(q.Get("region")) {
		return "", "its URL needs a region, such as ?region=eu-central-1, or an endpoint for other servers than those of AWS"
	}
	return q.Encode(), ""
}

// SharesBucket reports whether an s3:// URL names the same bucket. Their endpoints are not compared, since a server may have several.
func (d Database) SharesBucket(other string) bool {
	u, err := url.Parse(other)
	return err == nil && strings.HasPrefix(d.Address()+"/", u.Scheme+"://"+u.Host+"/")
}
