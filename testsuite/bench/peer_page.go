package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// figure is the median of a phase over the runs of a tool.
func (c comparison) figure(tool, phase string, of func(lap) time.Duration) time.Duration {
	var took []time.Duration
	for _, r := range c[tool] {
		if l, ok := r.Laps[phase]; ok {
			took = append(took, of(l))
		}
	}
	return median(took)
}

const peersNotes = `%s. Runs alternate between Ichor and %s.
Each tool creates the same cluster in an empty account, from a prebuilt image. Times are medians, measured
from the start of a command. To reproduce them, run ` + "`make bench-peers`" + `.

OpenTofu uses a [typical configuration](../../testsuite/bench/peer/cluster.tf): at most ten operations run at once, and
` + "`talos_cluster_health`" + ` waits for the nodes.%s
A node counts as ready once its Ready condition is true and the cloud controller manager has initialised it. Unlike OpenTofu, Ichor also sets up node
firewalls, admits only the cluster and its administrators to the API, and checks for leftover resources after deletion.`

const tunedNote = " Tuned, it runs everything at once (`%s`) and does not wait."

// peersText is the section of the report.
func peersText(s settings, host string, c comparison) string {
	titles := map[string]string{toolIchor: "Ichor", toolTofu: "OpenTofu", toolTuned: "OpenTofu, tuned"}
	// A column is a tool, or Ichor's ratio to one.
	type column struct {
		tool  string
		ratio bool
	}
	var columns []column
	for _, tool := range s.peer.tools {
		columns = append(columns, column{tool: tool})
		if tool != toolIchor && slices.Contains(s.peer.tools, toolIchor) {
			columns = append(columns, column{tool, true})
		}
	}
	t := newTable(columns, func(col column) string {
		if col.ratio {
			return "Ratio"
		}
		return titles[col.tool]
	})
	row := func(name, phase string, of func(lap) time.Duration) {
		t.row(name, func(col column) string {
			took := c.figure(col.tool, phase, of)
			if col.ratio {
				return fmt.Sprintf("**%.2f**", c.figure(toolIchor, phase, of).Seconds()/took.Seconds())
			}
			return seconds(took)
		})
	}
	for _, p := range []struct{ phase, name string }{
		{phaseCreate, fmt.Sprintf("%d control planes and %d workers are ready", peerShape.controlPlanes, peerShape.workers)},
		{phaseGrow, fmt.Sprintf("%d more workers are ready", peerGrowth)},
		{phaseDestroy, "Everything is deleted"},
	} {
		row(p.name, p.phase, func(l lap) time.Duration { return l.Reached })
		row("– the command exits", p.phase, func(l lap) time.Duration { return l.Ended })
		if critical := c.figure(toolIchor, p.phase, func(l lap) time.Duration { return l.Critical }); critical > 0 {
			t.row("– as a multiple of the critical path, "+seconds(critical), func(col column) string {
				if col.ratio {
					return ""
				}
				return fmt.Sprintf("%.2f", c.figure(col.tool, p.phase, func(l lap) time.Duration { return l.Reached }).Seconds()/critical.Seconds())
			})
		}
		if p.phase == s.peer.until {
			break
		}
	}
	t.row("Runs", func(col column) string {
		if col.ratio {
			return ""
		}
		return strconv.Itoa(len(c[col.tool]))
	})
	return peersIntroduction(s, host, c) + t.String()
}

func peersIntroduction(s settings, host string, c comparison) string {
	section, title, notes := peersName, "Compared with OpenTofu", peersNotes
	if s.project != nil {
		section, title, notes = onOpenStack.section, onOpenStack.title, openStackNotes
	}
	speed := "The cloud runs in real time"
	if s.speed != 1 {
		speed = fmt.Sprintf("The cloud and Ichor's waits run %g times faster than real time, OpenTofu's waits do not", s.speed)
	}
	versions := "OpenTofu"
	for _, r := range slices.Concat(c[toolTofu], c[toolTuned]) {
		versions = r.Versions
	}
	args := fmt.Sprintf("-only %s -runs %d -speed %g", section, s.runs, s.speed)
	if s.peer.tuned > 0 {
		args += fmt.Sprintf(" -tuned %d", s.peer.tuned)
	}
	tuned := ""
	if slices.Contains(s.peer.tools, toolTuned) {
		tuned = fmt.Sprintf(tunedNote, tofuParallel)
	} else {
		args += " -tools " + strings.Join(s.peer.tools, ",")
	}
	return introduction(title, args, host, fmt.Sprintf(notes, speed, versions, tuned))
}
