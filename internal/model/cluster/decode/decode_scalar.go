package decode

import (
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func (d *decoder) scalar(path string, n *yaml.Node, out reflect.Value) {
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[0].Kind == yaml.MappingNode {
		d.fail(path, n, "%s", input.PlaceholderProblem("{{}}", true)) // {{ … }}, as templates have it
		return
	}
	if n.Kind != yaml.ScalarNode {
		d.fail(path, n, "must be %s, not %s", typeName(out), kindName(n))
		return
	}
	if span, ok := out.Addr().Interface().(*cluster.Duration); ok {
		v, why := readDuration(n)
		if why != "" {
			d.fail(path, n, "%s", why)
		}
		*span = cluster.Duration(v)
		return
	}
	var why string
	switch out.Kind() {
	case reflect.String:
		var s string
		s, why = d.readText(n)
		out.SetString(s)
	case reflect.Int:
		var i int
		i, why = readInt(n, path)
		out.SetInt(int64(i))
	case reflect.Float64:
		var f float64
		f, why = readFloat(n)
		out.SetFloat(f)
	case reflect.Bool:
		var b bool
		b, why = readBool(n)
		out.SetBool(b)
	default:
		why = "cannot be set from a file"
	}
	if why != "" {
		d.fail(path, n, "%s", why)
	}
}

// readText returns a text as it is written in the file: 1.10 without quotes stays 1.10, although YAML
// reads it as a number.
func (d *decoder) readText(n *yaml.Node) (string, string) {
	switch n.ShortTag() {
	case "!!str", "!!int", "!!float", "!!bool", "!!timestamp":
	default:
		return "", "must be text, not " + kindName(n)
	}
	if d.text == ruleVerbatim {
		return n.Value, ""
	}
	s := input.Trim(n.Value)
	switch d.text {
	case ruleFree:
		return s, input.PlaceholderProblem(s, false)
	case ruleVersion:
		if versionStart.MatchString(s) {
			s = "v" + strings.TrimLeft(s, "vV")
		}
	}
	return s, input.BadWord(s)
}

// versionStart matches the beginning of a version, with or without its v.
var versionStart = regexp.MustCompile(`^[vV]?[0-9]`)

var (
	digits    = regexp.MustCompile(`^[0-9]+$`)
	zeros     = regexp.MustCompile(`^([0-9]+)\.(0+)$`)
	withUnit  = regexp.MustCompile(`^([0-9]+)[ \x{a0}]?([KMGT])i?B?$`)
	sizeField = regexp.MustCompile(`([KMGT])i?B$`)
	thousands = regexp.MustCompile(`^[0-9]{1,3}(?:[,.'’_ \x{a0}\x{202f}][0-9]{3})+$`)
	comma     = regexp.MustCompile(`^([0-9]+),([0-9]+)$`)
	notDigits = regexp.MustCompile(`[^0-9]`)
)

// readInt reads a whole number, with or without quotes. Its messages repeat nothing but digits.
func readInt(n *yaml.Node, path string) (int, string) {
	s, tag := input.Trim(n.Value), n.ShortTag()
	if tag == "!!int" || tag == "!!str" && digits.MatchString(s) {
		if i, err := strconv.Atoi(s); err == nil {
			return i, ""
		}
		return 0, "must be a whole number in decimal digits, for example 3"
	}
	if m := zeros.FindStringSubmatch(s); m != nil && len(m[2]) != 3 && tag != "!!bool" {
		i, err := strconv.Atoi(m[1])
		if err == nil {
			return i, ""
		}
	}
	switch {
	case thousands.MatchString(s):
		return 0, "must be a whole number without separators; write " + notDigits.ReplaceAllString(s, "") + " if that is meant"
	case strings.HasSuffix(s, "%") && hintOf(s) == "":
		return 0, "must be a whole number; this field takes no percentage"
	case withUnit.MatchString(s):
		return 0, "must be a whole number without a unit" + inUnitOf(path, s)
	}
	return 0, "must be a whole number, not " + kindName(n) + hintOf(s)
}

// inUnitOf advises the number for a text that matches withUnit, converted for a field such as memoryMiB and rounded up. Other fields get no
// advice, since the number alone would mean something else.
func inUnitOf(path, text string) string {
	const prefixes = "KMGT"
	m := withUnit.FindStringSubmatch(text)
	field := sizeField.FindStringSubmatch(path)
	if field == nil {
		return ""
	}
	number, _ := strconv.ParseFloat(m[1], 64) // it has only digits
	steps := strings.Index(prefixes, m[2]) - strings.Index(prefixes, field[1])
	return "; write " + strconv.FormatFloat(math.Ceil(math.Ldexp(number, 10*steps)), 'f', 0, 64)
}

func readFloat(n *yaml.Node) (float64, string) {
	s, tag := input.Trim(n.Value), n.ShortTag()
	if tag == "!!int" || tag == "!!float" || tag == "!!str" {
		if f, err := strconv.ParseFloat(s, 64); err == nil && !math.IsNaN(f) && !math.IsInf(f, 0) && !strings.ContainsAny(s, "xXpP_") {
			return f, ""
		}
	}
	if m := comma.FindStringSubmatch(s); m != nil {
		if len(m[2]) == 3 {
			return 0, "has a comma, which could separate thousands or decimals; write " + m[1] + "." + m[2] + " or " + m[1] + m[2]
		}
		return 0, "has a comma; write a decimal point: " + m[1] + "." + m[2]
	}
	if percent, ok := strings.CutSuffix(s, "%"); ok && digits.MatchString(percent) && len(percent) < 4 {
		f, _ := strconv.ParseFloat(percent, 64)
		return 0, "must be a number, not a percentage; write " + strconv.FormatFloat(f/100, 'f', -1, 64)
	}
	return 0, "must be a number, not " + kindName(n) + hintOf(s)
}

// hintOf names a confusable character or placeholder that may be why a text could not be read.
func hintOf(s string) string {
	if why := input.BadWord(s); why != "" {
		return "; it " + why
	}
	return ""
}

// readBool also accepts yes, no, on and off, which are booleans in YAML 1.1.
func readBool(n *yaml.Node) (value bool, why string) {
	if tag := n.ShortTag(); tag == "!!bool" || tag == "!!str" {
		switch strings.ToLower(input.Trim(n.Value)) {
		case "true", "yes", "on":
			return true, ""
		case "false", "no", "off":
			return false, ""
		}
	}
	return false, "must be true or false, not " + kindName(n) + hintOf(input.Trim(n.Value))
}

// durationPart is one part of a duration, such as "10 min"; "m" is minutes, as in Go.
var (
	durationForm = regexp.MustCompile(`^(?:[0-9]+(?:\.[0-9]+)?[a-zµμ]+)+$`)
	durationPart = regexp.MustCompile(`([0-9]+(?:\.[0-9]+)?)([a-zµμ]+)`)
	wholeDays    = regexp.MustCompile(`^([0-9]{1,4})d(?:ays?)?$`)
)

var durationUnits = map[string]string{
	"sec": "s", "secs": "s", "second": "s", "seconds": "s",
	"min": "m", "mins": "m", "minute": "m", "minutes": "m",
	"hr": "h", "hrs": "h", "hour": "h", "hours": "h",
}

const durationAdvice = "must be a time span such as 90s or 10m"

// readDuration reads "90s", "1h 30m" and "10 min".
func readDuration(n *yaml.Node) (time.Duration, string) {
	s := strings.ToLower(input.Trim(n.Value))
	switch tag := n.ShortTag(); {
	case tag == "!!int" && digits.MatchString(s) && len(s) < 10 && s != "0":
		return 0, durationAdvice + "; a number alone has no unit: write " + s + "s or " + s + "m"
	case tag != "!!str" && tag != "!!int":
		return 0, durationAdvice
	}
	if v, err := time.ParseDuration(s); err == nil {
		return v, ""
	}
	s = strings.ReplaceAll(s, " ", "")
	if m := wholeDays.FindStringSubmatch(s); m != nil {
		days, _ := strconv.Atoi(m[1]) // it has at most four digits
		return 0, durationAdvice + "; days are no unit: write " + strconv.Itoa(24*days) + "h"
	}
	if !durationForm.MatchString(s) {
		return 0, durationAdvice
	}
	v, err := time.ParseDuration(durationPart.ReplaceAllStringFunc(s, func(part string) string {
		m := durationPart.FindStringSubmatch(part)
		if unit, ok := durationUnits[m[2]]; ok {
			return m[1] + unit
		}
		return part
	}))
	if err != nil {
		return 0, durationAdvice
	}
	return v, ""
}

func typeName(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Int:
		return "a whole number"
	case reflect.Float64:
		return "a number"
	case reflect.Bool:
		return "true or false"
	default:
		return "text"
	}
}

// shortTaint reads a taint as kubectl writes it: key=value:Effect or key:Effect.
func shortTaint(t *cluster.Taint, s string) bool {
	pair, effect, ok := strings.Cut(s, ":")
	key, value, _ := strings.Cut(pair, "=")
	if !ok || key == "" || effect == "" {
		return false
	}
	*t = cluster.Taint{Key: key, Value: value, Effect: effect}
	return true
}
