package pages

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// Moment is a time. The script puts it into the viewer's zone: into the text, or into the title if Text is relative.
type Moment struct {
	ISO, Text string
	Relative  bool
}

func at(t time.Time) Moment {
	if t.IsZero() {
		return Moment{}
	}
	return Moment{ISO: t.UTC().Format(time.RFC3339), Text: t.UTC().Format("2006-01-02 15:04:05 UTC")}
}

// Ago is a time as its distance from now.
func (f Frame) Ago(t time.Time) Moment {
	m := at(t)
	if !t.IsZero() {
		m.Text, m.Relative = span(f.Now.Sub(t))+" ago", true
	}
	return m
}

// span is a duration in its largest units, rounded down.
func span(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 6*time.Hour:
		return fmt.Sprintf("%d h %d min", d/time.Hour, d%time.Hour/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

// every shortens an interval such as 6h0m0s.
func every(interval string) string {
	if d, err := time.ParseDuration(interval); err == nil {
		return sourceview.RoundedDuration(cluster.Duration(d))
	}
	return interval
}

func size(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1023)>>10)
	}
	if bytes >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

// sentence begins with a capital letter, unless it begins with a name such as that of a node.
func sentence(text string) string {
	word, _, _ := strings.Cut(text, " ")
	first, n := utf8.DecodeRuneInString(text)
	if n == 0 || strings.ContainsAny(word, "-./@0123456789") && word != "pre-flight" || word == "ichor" || word == "etcd" {
		return text
	}
	return string(unicode.ToUpper(first)) + text[n:]
}

// fragment is a part of a message.
type fragment struct {
	Text    string
	Command bool
	Time    Moment
	// Zone is that of a time whose text has none.
	Zone string
}

// marked finds the commands that a message advises, and its times.
var marked = regexp.MustCompile(`(?:: |, then )((?:ichor|temporal|kubectl|talosctl) [a-z](?:[^;,]|,\S)*?)(?:[;,] | with their |$)|` +
	`(\d{4}-\d\d-\d\d \d\d:\d\d(?::\d\d)?)( UTC)?`)

// prose divides a message that was written for a terminal. That only changes its look. A time without a zone is in that of this process.
// Times in parentheses stay as they are, since messages have the reasons of people there.
func prose(message any) (out []fragment) {
	text := phrase.Printable(fmt.Sprint(message))
	// Both count from the end, as the text gets shorter.
	opens, closes := len(text)-strings.IndexByte(text+"(", '('), len(text)-strings.LastIndexByte(text, ')')
	for m := marked.FindStringSubmatchIndex(text); m != nil; m = marked.FindStringSubmatchIndex(text) {
		if m[2] >= 0 {
			out, text = append(out, fragment{Text: text[:m[2]]}, fragment{Text: text[m[2]:m[3]], Command: true}), text[m[3]:]
			continue
		}
		zone := time.Local
		if m[6] >= 0 {
			zone = time.UTC
		}
		t, _ := time.ParseInLocation(time.DateTime[:m[5]-m[4]], text[m[4]:m[5]], zone) // what is no time stays text
		if rest := len(text) - m[0]; rest < opens && rest > closes {
			t = time.Time{}
		}
		one := fragment{Text: text[m[0]:m[1]], Time: at(t)}
		if m[6] < 0 && !t.IsZero() {
			one.Zone, _ = t.Zone()
		}
		out, text = append(out, fragment{Text: text[:m[0]]}, one), text[m[1]:]
	}
	return append(out, fragment{Text: text})
}
