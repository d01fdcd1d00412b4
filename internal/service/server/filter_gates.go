package server

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
)

// gateField is the name by which rewritten tells the URL of a gate from other URLs.
const gateField = "Gate.URL"

// The first group of each ends with the host. The second is for the values of changed fields, which are JSON.
var (
	gateURL       = regexp.MustCompile(`(?s)^([^/]*//[^/?#]*|).*`)
	quotedGateURL = regexp.MustCompile(`("url":"[^"/]*//[^"/?#]*)(?:[^"\\]|\\.)*`)
)

func fieldName(t reflect.Type, f reflect.StructField) string {
	if f.Name == "URL" && strings.HasSuffix(t.Name(), "Gate") {
		return gateField
	}
	return f.Name
}

// maskGates returns a copy of an answer without the paths and queries of gates' URLs, which may have tokens. Administrators of all clusters
// get the gates themselves as they are.
func maskGates[A any](f filter, answer A) A {
	admin := f.rights.MayOnAll(access.Delete)
	return rewritten(answer, func(field, s string) string {
		switch {
		case field == gateField && !admin:
			return hostsOnly(gateURL, s)
		case strings.Contains(s, `"url":"`):
			return hostsOnly(quotedGateURL, s)
		}
		return s
	})
}

// hostsOnly leaves the host of each URL, and a digest that shows a change.
func hostsOnly(urls *regexp.Regexp, text string) string {
	return urls.ReplaceAllStringFunc(text, func(whole string) string {
		if host := urls.FindStringSubmatch(whole)[1]; host != whole {
			return host + "/… (" + cluster.Digest([]byte(whole))[:16] + ")"
		}
		return whole
	})
}
