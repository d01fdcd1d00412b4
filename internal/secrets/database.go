package secrets

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Database is how the worker and the control planes connect to a PostgreSQL database, or to the bucket with the replica of a SQLite database.
type Database struct {
	// URL is complete, so that neither the environment nor a file of the connecting machine adds to it.
	URL Value
	// CA has the certificates that verify the server, in PEM; empty for the public ones.
	CA string
}

// Equal reports whether two connections have the same settings.
func (d Database) Equal(o Database) bool {
	return d.URL.RevealString() == o.URL.RevealString() && d.CA == o.CA
}

// Address returns HOST:PORT/DATABASE or s3://BUCKET/PREFIX, for messages.
func (d Database) Address() string {
	u, err := url.Parse(d.URL.RevealString())
	if err != nil {
		return ""
	}
	if u.Scheme == "s3" {
		return "s3://" + u.Host + u.Path
	}
	return u.Host + u.Path
}

// caWarning is how long before its end a CA counts as expiring. CloudNativePG renews its own a week before.
const caWarning = 14 * 24 * time.Hour

// CAExpiring returns when the last certificate of the CA expires, if that is soon or past; zero otherwise.
func (d Database) CAExpiring(now time.Time) (last time.Time) {
	for block, rest := pem.Decode([]byte(d.CA)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && c.NotAfter.After(last) {
			last = c.NotAfter
		}
	}
	if last.Sub(now) > caWarning {
		return time.Time{}
	}
	return last
}

const (
	// maxDatabaseURL and maxDatabaseCA are in bytes. Both go into the user data of control planes, of which AWS takes 16 KiB.
	maxDatabaseURL = 1024
	maxDatabaseCA  = 8 << 10
	verifyFull     = "verify-full"
)

// databaseParameters are those that a URL may have. Others name files, which control planes lack, or repeat a part of the URL.
var databaseParameters = []string{
	"application_name", "channel_binding", "connect_timeout", "search_path", "sslmode", "sslnegotiation", "target_session_attrs",
}

var (
	// databaseName has no capital letters, since kine makes them small.
	databaseName = regexp.MustCompile(`^/[a-z0-9_$.-]{1,63}$`)
	databaseHost = regexp.MustCompile(`^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9_.-]+)(?::([0-9]{1,5}))?$`)
)

// ParseDatabase checks and completes the values of spec.kine.url and spec.kine.ca. The server's certificate is verified unless the URL
// has another sslmode. Errors: Invalid with the field. They repeat nothing of the URL, any part of which may be a piece of the password.
func ParseDatabase(rawURL, ca Value) (Database, error) {
	u, problem := parseDatabaseURL(rawURL.RevealString())
	if problem != "" {
		return Database{}, wrongDatabase(cluster.KineURLField, problem)
	}
	out := Database{URL: NewValue([]byte(u.String()))}
	switch mode := u.Query().Get("sslmode"); {
	case ca.Empty() && mode == "verify-ca":
		return Database{}, wrongDatabase(cluster.KineCAField, "is required for sslmode=verify-ca, which would accept every public certificate")
	case ca.Empty():
		return out, nil
	case !strings.HasPrefix(mode, "verify-"):
		return Database{}, wrongDatabase(cluster.KineCAField, "has no effect, since the URL's sslmode verifies no certificate; remove one of the two")
	}
	if out.CA, problem = certificatesOf(ca.Reveal()); problem != "" {
		return Database{}, wrongDatabase(cluster.KineCAField, problem)
	}
	return out, nil
}

func wrongDatabase(field, problem string) error {
	return &fault.Error{Kind: fault.Invalid, Field: field, Message: field + ": " + problem}
}

func parseDatabaseURL(text string) (u *url.URL, problem string) {
	const form = "its value must have the form postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters of the password percent-encoded"
	u, err := url.Parse(text)
	switch {
	case len(text) > maxDatabaseURL:
		return nil, "its value is longer than " + strconv.Itoa(maxDatabaseURL) + " bytes; it must be one URL"
	case strings.HasPrefix(text, "s3://"):
		return nil, "its value names a bucket, which needs the datastore sqlite; the datastore kine needs a URL postgres://…"
	case err != nil, u.Scheme != "postgres" && u.Scheme != "postgresql", u.User.Username() == "", strings.Contains(text, "#"),
		strings.Contains(u.Path+u.RawQuery, "@"), len(u.Path) < 2:
		return nil, form
	case !databaseName.MatchString(u.Path):
		return nil, "the name of its database may have only lower-case letters, digits and _ $ . -, since kine changes others; rename the database"
	}
	hosts := strings.Split(u.Host, ",")
	for i, host := range hosts {
		m := databaseHost.FindStringSubmatch(host)
		if m == nil {
			return nil, form
		}
		hosts[i] = net.JoinHostPort(strings.Trim(m[1], "[]"), cmp.Or(m[2], "5432"))
	}
	u.Scheme, u.Host = "postgres", strings.Join(hosts, ",")
	u.RawQuery, problem = completeParameters(u.RawQuery)
	return u, problem
}

func completeParameters(raw string) (query, problem string) {
	q, err := url.ParseQuery(raw)
	unknown := func(name string) bool { return !slices.Contains(databaseParameters, name) || len(q[name]) > 1 }
	switch mode := cmp.Or(q.Get("sslmode"), verifyFull); {
	case q.Has("sslrootcert"):
		return "", "its URL names a file in sslrootcert, which control planes lack; remove that, and refer to the file in " + cluster.KineCAField
	case err != nil, slices.ContainsFunc(slices.Collect(maps.Keys(q)), unknown):
		return "", "its URL may have only these parameters, each once: " + strings.Join(databaseParameters, ", ")
	case strings.Contains(q.Encode(), "+"): // kine would pass a plus to the server
		return "", "the parameters of its URL must have no spaces; remove them"
	case !slices.Contains([]string{"disable", "allow", "prefer", "require", "verify-ca", verifyFull}, mode):
		return "", "the sslmode of its URL must be verify-full, verify-ca, require, prefer, allow or disable"
	default:
		q.Set("sslmode", mode)
	}
	q.Set("connect_timeout", cmp.Or(q.Get("connect_timeout"), "10"))
	q.Set("target_session_attrs", "read-write")
	return q.Encode(), ""
}

// certificatesOf returns the certificates of a PEM file without the text between them.
func certificatesOf(file []byte) (out, problem string) {
	const notPEM = "its value must be certificates in PEM, and nothing else"
	var all []byte
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil || block.Type != "CERTIFICATE" {
			return "", notPEM
		}
		all = append(all, pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes})...)
	}
	switch {
	case len(all) == 0:
		return "", notPEM
	case len(all) > maxDatabaseCA:
		return "", "its certificates have more than 8 KiB; keep only the root CA of the server, such as the bundle of one region of RDS"
	}
	return string(all), ""
}
