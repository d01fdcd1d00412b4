package temporal

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	api "go.temporal.io/api/workflowservice/v1"
)

// listWorkflows lists the open runs first, then the others by their end; the newest first.
func (c *connection) listWorkflows(_ context.Context, in *api.ListWorkflowExecutionsRequest) (*api.ListWorkflowExecutionsResponse, error) {
	p := &parser{words: words.FindAllString(in.GetQuery(), -1)}
	matches := func(*run) bool { return true }
	if len(p.words) > 0 {
		matches = p.anyOf()
	}
	if p.failed || len(p.words) > 0 {
		return nil, c.unsupported("the query %s", in.GetQuery())
	}
	if p.invalid != nil {
		return nil, serviceerror.NewInvalidArgument("invalid query: " + p.invalid.Error())
	}
	var open, closed []*run
	for _, r := range slices.Backward(c.runs) {
		switch {
		case c.retained[r.runID] == nil || !matches(r):
		case r.open():
			open = append(open, r)
		default:
			closed = append(closed, r)
		}
	}
	slices.SortStableFunc(closed, func(a, b *run) int { return b.closed.AsTime().Compare(a.closed.AsTime()) })
	out := &api.ListWorkflowExecutionsResponse{}
	first, _ := strconv.Atoi(string(in.GetNextPageToken())) // 0 without a token
	for i, r := range slices.Concat(open, closed) {
		if size := int(in.GetPageSize()); size > 0 && i == first+size {
			out.NextPageToken = []byte(strconv.Itoa(i))
			break
		}
		if i >= first {
			out.Executions = append(out.Executions, r.listed())
		}
	}
	return out, nil
}

// listed returns what a list says of a run, which is less than its description.
func (r *run) listed() *workflowpb.WorkflowExecutionInfo {
	out := r.info()
	if out.FirstRunId = ""; r.open() {
		out.HistoryLength, out.HistorySizeBytes = 0, 0
	}
	return out
}

// sortable is a format in which times sort as texts do.
const sortable = "2006-01-02T15:04:05.000000000Z"

// attribute returns a search attribute as text, empty if the run lacks it.
func (r *run) attribute(name string) (text string) {
	switch name {
	case "WorkflowId":
		return r.id
	case "WorkflowType":
		return r.began.GetWorkflowType().GetName()
	case "TaskQueue":
		return r.began.GetTaskQueue().GetName()
	case "ExecutionStatus":
		return r.status.String()
	case "CloseTime":
		if r.open() {
			return "9999" // a server with an SQL database counts it as later than any other
		}
		return r.closed.AsTime().Format(sortable)
	}
	_ = json.Unmarshal(r.attributes[name].GetData(), &text) // Ichor's are all keywords
	return text
}

var (
	words = regexp.MustCompile(`'[^']*'|"[^"]*"|NOT IN|!=|\w+|\S`)
	names = regexp.MustCompile(`^(WorkflowId|WorkflowType|TaskQueue|ExecutionStatus|CloseTime|Ichor\w+)$`)
)

type filter = func(*run) bool

// parser reads a query of comparisons, AND, OR and parentheses.
type parser struct {
	words   []string
	failed  bool  // the simulator does not understand the query
	invalid error // the server refuses it
}

func (p *parser) next() (word string) {
	if len(p.words) > 0 {
		word, p.words = p.words[0], p.words[1:]
	}
	return word
}

func (p *parser) skip(word string) bool {
	return len(p.words) > 0 && p.words[0] == word && p.next() == word
}

func (p *parser) expect(ok bool) { p.failed = p.failed || !ok }

func (p *parser) anyOf() filter {
	first := p.allOf()
	if !p.skip("OR") {
		return first
	}
	rest := p.anyOf()
	return func(r *run) bool { return first(r) || rest(r) }
}

func (p *parser) allOf() filter {
	first := p.term()
	if !p.skip("AND") {
		return first
	}
	rest := p.allOf()
	return func(r *run) bool { return first(r) && rest(r) }
}

func (p *parser) term() filter {
	if p.skip("(") {
		inner := p.anyOf()
		p.expect(p.skip(")"))
		return inner
	}
	name, operator, values := p.next(), p.next(), p.values()
	p.expect(names.MatchString(name))
	for i, v := range values {
		values[i] = p.normalize(name, v)
	}
	switch operator {
	case "=", "IN":
		return func(r *run) bool { return slices.Contains(values, r.attribute(name)) }
	case "!=", "NOT IN":
		return func(r *run) bool { return r.attribute(name) != "" && !slices.Contains(values, r.attribute(name)) }
	case ">":
		return func(r *run) bool { return r.attribute(name) > values[0] }
	case "STARTS_WITH":
		return func(r *run) bool { return strings.HasPrefix(r.attribute(name), values[0]) }
	}
	p.failed = true
	return nil
}

// normalize checks a value of an attribute, and returns it as the method attribute would.
func (p *parser) normalize(name, value string) string {
	switch name {
	case "CloseTime":
		at, err := time.Parse(time.RFC3339, value)
		value, p.invalid = at.UTC().Format(sortable), cmp.Or(p.invalid, err)
	case "ExecutionStatus":
		status, err := enumspb.WorkflowExecutionStatusFromString(value)
		value, p.invalid = status.String(), cmp.Or(p.invalid, err)
	}
	return value
}

// values reads a quoted text, or a list of them.
func (p *parser) values() (out []string) {
	list := p.skip("(")
	for more := true; more; more = list && p.skip(",") {
		word := p.next()
		out = append(out, strings.Trim(word, `'"`))
		p.expect(len(word) == len(out[len(out)-1])+2)
	}
	p.expect(!list || p.skip(")"))
	return out
}
