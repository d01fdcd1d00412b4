package gate

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// gateSamples is how many samples a message names.
const gateSamples = 3

// sample is an element of an instant vector. Its value is a time and a number as text.
type sample struct {
	Metric    map[string]string `json:"metric"`
	Value     [2]any            `json:"value"`
	Histogram json.RawMessage   `json:"histogram"`
}

// judge compares the result of a query with the limits of its gate.
func (q prometheusQuery) judge(answer prometheusAnswer) error {
	samples, err := q.samples(answer)
	if err != nil {
		return err
	}
	var failing []string
	for _, s := range samples {
		text, _ := s.Value[1].(string)
		value, err := strconv.ParseFloat(text, 64)
		switch {
		case s.Histogram != nil:
			return q.fail(fault.Invalid, "the query returns histograms; reduce them to numbers, for example with histogram_quantile()")
		case err != nil:
			return q.fail(fault.Unavailable, "the answer of %s has a sample that is no number", q.server())
		}
		if why := q.outside(value); why != "" {
			failing = append(failing, q.quote(s.series())+" is "+why)
		}
	}
	slices.Sort(failing)
	incomplete := slices.IndexFunc(answer.Warnings, isAboutStorage)
	switch {
	case len(samples) == 1 && len(failing) == 1:
		return q.fail(fault.NotYet, "%s", failing[0])
	case len(failing) > 0:
		some := strings.Join(failing[:min(len(failing), gateSamples)], "; ")
		return q.fail(fault.NotYet, "%d of %d samples do not pass: %s", len(failing), len(samples), some)
	case answer.IsPartial:
		return q.fail(fault.Unavailable, "%s marks its result as partial; check its storage nodes", q.server())
	case incomplete >= 0:
		return q.fail(fault.Unavailable, "the result of %s may be incomplete: %s", q.server(), q.quote(answer.Warnings[incomplete]))
	case len(samples) == 0:
		return q.fail(fault.NotYet, "the query returns no sample; check its metric names and labels, or append \"or vector(0)\" if none means 0")
	}
	return nil
}

func (q prometheusQuery) samples(answer prometheusAnswer) (out []sample, err error) {
	switch answer.Data.ResultType {
	case "vector":
		err = json.Unmarshal(answer.Data.Result, &out)
	case "scalar":
		out = make([]sample, 1)
		err = json.Unmarshal(answer.Data.Result, &out[0].Value)
	case "matrix":
		return nil, q.fail(fault.Invalid, "the query returns a range vector; reduce it to an instant vector, for example with max_over_time()")
	case "":
		return nil, q.fail(fault.Unavailable, "the answer of %s has no result; check its address and path prefix", q.server())
	default:
		return nil, q.fail(fault.Invalid, "the query returns a %s; a gate needs an instant vector or a scalar", q.quote(answer.Data.ResultType))
	}
	if err != nil {
		return nil, q.fail(fault.Unavailable, "the result of %s cannot be read", q.server())
	}
	return out, nil
}

// outside describes a value that does not pass; empty if it does.
func (q prometheusQuery) outside(value float64) string {
	switch limits := q.gate.Prometheus; {
	case math.IsNaN(value):
		return "NaN"
	case limits.Min != nil && value < *limits.Min:
		return fmt.Sprintf("%g, below min %g", value, *limits.Min)
	case limits.Max != nil && value > *limits.Max:
		return fmt.Sprintf("%g, above max %g", value, *limits.Max)
	}
	return ""
}

// series names a sample as PromQL does.
func (s sample) series() string {
	var labels []string
	for _, name := range slices.Sorted(maps.Keys(s.Metric)) {
		if name != "__name__" {
			labels = append(labels, name+`="`+s.Metric[name]+`"`)
		}
	}
	switch {
	case len(labels) > 0:
		return s.Metric["__name__"] + "{" + strings.Join(labels, ", ") + "}"
	case len(s.Metric) > 0:
		return s.Metric["__name__"]
	}
	return "the result"
}

// isAboutStorage reports whether a warning may mean that series are missing, as when remote storage has not answered.
//
// Vendor text: Prometheus' remarks on the query itself are in the same list, and differ only by their beginning (util/annotations).
func isAboutStorage(warning string) bool { return !strings.HasPrefix(warning, "PromQL ") }
