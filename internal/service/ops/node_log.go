package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// Numbers of lines of a log.
const (
	DefaultLogLines = 200
	MaxLogLines     = 1000
)

// LogQuery asks for the end of the log of one of Talos' services.
type LogQuery struct {
	NodeQuery
	Service string `json:"service"`
	// Lines is by default DefaultLogLines. After is the Position of an earlier answer, and asks only for the lines since.
	Lines int    `json:"lines,omitempty"`
	After string `json:"after,omitempty"`
}

var serviceName = regexp.MustCompile(`^[a-z0-9][-_.a-z0-9]{0,79}$`)

// Check refuses what no node can answer.
func (r LogQuery) Check() error {
	switch {
	case !serviceName.MatchString(r.Service):
		return report.BadRequest{Err: errors.New("the service must be one of Talos, such as " + strings.Join(live.PlainLogs, ", "))}
	case r.Lines < 0 || r.Lines > MaxLogLines:
		return report.BadRequest{Err: fmt.Errorf("the number of lines must be from 1 to %d", MaxLogLines)}
	}
	return nil
}

func (r *LogQuery) subject() Subject {
	return Subject{Cluster: r.Cluster, Detail: Details(Part("node", r.Node), Part("log", r.Service)), Invalid: r.Check()}
}

// Log has lines of a log, the oldest first.
type Log struct {
	Lines    []string `json:"lines"`
	Position string   `json:"position"`
	// Gap says that the log no longer has the position of the query: the node has rebooted, or has logged more than MaxLogLines since.
	Gap bool `json:"gap,omitempty"`
	report.Warned
}

func (a reader) Log(ctx context.Context, r LogQuery) (Log, error) {
	if err := r.Check(); err != nil {
		return Log{}, err
	}
	n, err := a.findNode(ctx, r.NodeQuery)
	if err == nil {
		err = n.unreachable()
	}
	if err != nil {
		return Log{}, err
	}
	wanted := cmp.Or(r.Lines, DefaultLogLines)
	if r.After != "" {
		wanted = MaxLogLines
	}
	lines, err := n.all.Log(ctx, n.Address, r.Service, max(wanted, positionLines))
	return logAfter(lines, r.After, wanted), err
}

// positionLines is how many lines identify a position. Talos has no cursor.
const positionLines = 8

func positionOf(lines []string) string {
	return cluster.Digest([]byte(strings.Join(lines[max(0, len(lines)-positionLines):], "\n")))[:16]
}

// logAfter takes the last place that has a position, so it repeats no line.
func logAfter(lines []string, position string, most int) Log {
	from := len(lines)
	for position != "" && from >= 0 && positionOf(lines[:from]) != position {
		from--
	}
	if position == "" {
		from = 0
	}
	return Log{Lines: append([]string{}, lines[max(from, len(lines)-most, 0):]...), Position: positionOf(lines), Gap: from < 0}
}
