package credentials

import (
	"regexp"
	"strings"
)

var (
	assignment = regexp.MustCompile(`^(?:export[ \t]+)?([A-Za-z_][A-Za-z0-9_]*)=`)
	// anyAssignment finds those that follow a command or a character that cannot be seen.
	anyAssignment = regexp.MustCompile(`(OS_[A-Z_]+)=`)
	// expansion matches $NAME, ${NAME} and ${NAME:-default}.
	expansion  = regexp.MustCompile(`^\$(?:([A-Za-z_][A-Za-z0-9_]*)|\{([A-Za-z_][A-Za-z0-9_]*)(:?[-=]"?([^}"$\\'` + "`" + `]*)"?)?\})`)
	blockStart = regexp.MustCompile(`^(?:if|case|for|while|until)\s`)
	blockEnd   = regexp.MustCompile(`(?:^|;)\s*(?:fi|esac|done)\s*;?\s*(?:#.*)?$`)
	readsInput = regexp.MustCompile(`(?:^|[\s;&|])read\s.*?(\w+)\s*(?:;.*)?$`)
)

const writeValue = "; write the value itself, in single quotes"

// script holds the variables that an openrc file has set so far.
type script map[string]setting

// readOpenRC reads the assignments of a shell script, which it never runs. A value that only a shell could know is unknown.
func readOpenRC(source, text string) settings {
	vars, depth := script{}, 0
	for i, line := range strings.Split(text, "\n") {
		line = vars.assign(strings.TrimSpace(line), setting{source: source, line: i + 1}, depth > 0)
		if strings.HasPrefix(line, "#") {
			continue
		}
		for _, m := range anyAssignment.FindAllStringSubmatch(line, -1) {
			if !vars[m[1]].isSet() {
				const why = "has something before it; begin the line with export and an ordinary space"
				vars[m[1]] = setting{name: m[1], source: source, line: i + 1, unknown: why}
			}
		}
		if names, ok := strings.CutPrefix(line, "unset "); ok && depth == 0 {
			for name := range strings.FieldsSeq(names) {
				delete(vars, name)
			}
		}
		if m := readsInput.FindStringSubmatch(line); m != nil && !vars[m[1]].isSet() {
			vars[m[1]] = setting{name: m[1], source: source, line: i + 1, unknown: "is read from the terminal, and Ichor does not run the file" + writeValue}
		}
		if blockStart.MatchString(line) {
			depth++
		}
		if blockEnd.MatchString(line) {
			depth = max(depth-1, 0)
		}
	}
	s := settings{source: source, variables: true, values: map[string]setting{}}
	for name, v := range vars {
		s.values[keyOf(name)] = v
	}
	return s
}

// assign reads the assignments with which a line begins, and returns the rest. at says where the line is.
func (vars script) assign(line string, at setting, conditional bool) string {
	for m := assignment.FindStringSubmatch(line); m != nil; m = assignment.FindStringSubmatch(line) {
		v := at
		v.name = m[1]
		v.text, line, v.unknown = vars.word(line[len(m[0]):])
		line = strings.TrimLeft(line, " \t;")
		switch {
		case v.unknown == "" && conditional:
			v.unknown = "is set under a condition, and Ichor does not run the file; set it at the end of the file"
		case v.unknown == "" && line != "" && line[0] != '#' && !assignment.MatchString(line) && !strings.HasPrefix(line, "export "):
			v.unknown = "has a space or a semicolon outside quotes" + writeValue
		}
		if v.unknown != "" {
			v.text = ""
		}
		vars[m[1]] = v
	}
	return line
}

// word reads one word as a POSIX shell does, and returns the rest of the line. Unknown says why its value cannot be known.
func (vars script) word(line string) (text, rest, unknown string) {
	var out strings.Builder
	var quote byte
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		case quote == '\'':
			out.WriteByte(c)
		case quote == 0 && strings.IndexByte(" \t;", c) >= 0:
			return out.String(), line[i:], ""
		case c == '\\' && i+1 < len(line) && (quote == 0 || strings.IndexByte("$`\"\\", line[i+1]) >= 0):
			i++
			out.WriteByte(line[i])
		case c == '$' && i+1 < len(line) && strings.IndexByte("\" \t/%^&+=.,:~", line[i+1]) < 0:
			value, length, unknown := vars.expand(line[i:])
			if unknown != "" {
				return "", "", unknown
			}
			out.WriteString(value)
			i += length - 1
		case c == '`', quote == 0 && strings.IndexByte(`&|<>()\`, c) >= 0:
			return "", "", "has a character that means something to a shell" + writeValue
		default:
			out.WriteByte(c)
		}
	}
	if quote != 0 {
		return "", "", "has a quote that does not end in its line" + writeValue
	}
	return out.String(), "", ""
}

// expand returns the value of the expansion at the beginning of a text, and its length. It never names the variable, which may be a part of
// a password with a dollar sign.
func (vars script) expand(text string) (value string, length int, unknown string) {
	m := expansion.FindStringSubmatch(text)
	if m == nil {
		return "", 0, "is computed by the shell, and Ichor does not run the file" + writeValue
	}
	switch v, ok := vars[m[1]+m[2]]; {
	case v.isSet():
		return v.text, len(m[0]), v.unknown
	case ok || m[3] != "":
		return m[4], len(m[0]), ""
	}
	return "", 0, "refers to a variable that the file does not set" + writeValue
}
