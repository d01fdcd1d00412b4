package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/workflows/api"
)

// Forms of output.
const (
	outputText = "text"
	OutputJSON = "json"
	// OutputMarkdown is for ichor plan only.
	OutputMarkdown = "markdown"
)

// Config has the settings of the command line, with their names in the configuration file. A flag wins over
// its environment variable, the variable over the file, and the file over the default. Temporal's own settings
// are read as by the temporal CLI (TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_PROFILE, its file, …).
type Config struct {
	Store     string `json:"store" text:"free"`
	StoreKey  string `json:"store-key" text:"free"`
	TaskQueue string `json:"task-queue"`
	CodecKeys string `json:"codec-keys"`
	Output    string `json:"output"`
	Address   string `json:"address"`
	Namespace string `json:"namespace"`
	Profile   string `json:"profile"`
	// Local is the installation of ichor up if the settings select no other one, and otherwise nil.
	Local *localInstallation `json:"-"`
	// File is the configuration file if a setting names it.
	File  string `json:"-"`
	Route Route  `json:"-"`
}

// Setting ties a value to its flag, its variable and its key in the file.
type Setting struct {
	Name, short, usage string
	value              *string
	// envless settings have no variable of Ichor's: Temporal has one.
	envless bool
}

func (c *Config) settings() []Setting {
	return []Setting{
		{Name: "store", value: &c.Store, usage: "URL of the encrypted store (default: in the user's data folder)"},
		{Name: "store-key", value: &c.StoreKey, usage: "URL of the store's key (default: a key file beside a file store)"},
		{Name: "task-queue", value: &c.TaskQueue, usage: "the Ichor workers' task queue"},
		{Name: "codec-keys", value: &c.CodecKeys, usage: "comma-separated references to payload encryption keys; the first key encrypts"},
		{Name: "output", short: "o", value: &c.Output, usage: "text, json or (for ichor plan) markdown"},
		{Name: "address", value: &c.Address, usage: "Temporal host:port [TEMPORAL_ADDRESS]", envless: true},
		{Name: "namespace", value: &c.Namespace, usage: "Temporal namespace [TEMPORAL_NAMESPACE]", envless: true},
		{Name: "profile", value: &c.Profile, usage: "profile in Temporal's configuration file [TEMPORAL_PROFILE]", envless: true},
	}
}

// Variable returns the environment variable of the setting.
func (s Setting) Variable() string {
	return "ICHOR_" + strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_"))
}

// AddFlags offers the settings as flags and returns a function that resolves
// them after parsing. It reports every problem at once.
func (c *Config) AddFlags(flags *pflag.FlagSet) func(getenv func(string) string) error {
	*c = Config{TaskQueue: api.TaskQueue, Output: outputText}
	given := map[string]*string{}
	for _, s := range c.settings() {
		usage := s.usage
		if !s.envless {
			usage += " [" + s.Variable() + "]"
		}
		given[s.Name] = flags.StringP(s.Name, s.short, *s.value, usage)
	}
	file := flags.String("config", "", "configuration file (default: ichor/config.yaml in the user's configuration folder) [ICHOR_CONFIG]")
	flags.Bool("direct", false, "use Temporal and the store, although you are signed in to a server")
	return func(getenv func(string) string) error {
		explicit := flags.Changed("config")
		if !explicit {
			*file = getenv("ICHOR_CONFIG")
			explicit = *file != ""
		}
		c.File = *file
		fromFile, problems := readConfigFile(*file, explicit)
		for _, s := range c.settings() {
			if v, ok := fromFile[s.Name]; ok {
				*s.value = v
			}
			if v := getenv(s.Variable()); v != "" && !s.envless {
				*s.value = v
			}
			if flags.Changed(s.Name) {
				*s.value = *given[s.Name]
			}
			*s.value = input.Trim(*s.value) // from a copied line or a file's end
		}
		if err := errors.Join(append(problems, c.validate()...)...); err != nil {
			return UsageError{Err: fmt.Errorf("configuration: %s", strings.ReplaceAll(err.Error(), "\n", "; "))}
		}
		return c.findLocal()
	}
}

func (c *Config) validate() []error {
	var problems []error
	if c.Output != outputText && c.Output != OutputJSON && c.Output != OutputMarkdown {
		problems = append(problems, fmt.Errorf("output: %q is neither text nor json", c.Output))
	}
	if c.TaskQueue == "" {
		problems = append(problems, errors.New("task-queue: is empty"))
	}
	for i, ref := range c.CodecRefs() {
		if err := ref.Validate(); err != nil {
			problems = append(problems, fmt.Errorf("codec-keys: number %d %w", i+1, err))
		}
	}
	return problems
}

// CodecRefs returns the references to the keys of payloads.
func (c *Config) CodecRefs() []secrets.Ref {
	var out []secrets.Ref
	for ref := range strings.SplitSeq(c.CodecKeys, ",") {
		if ref = strings.TrimSpace(ref); ref != "" {
			out = append(out, secrets.Ref(ref))
		}
	}
	return out
}

// defaultConfigFile is empty without a home folder.
func defaultConfigFile() string {
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "ichor", "config.yaml")
}

// readConfigFile reads a flat mapping of setting names to text, as people type it. The
// default file may be absent; one that was named may not.
func readConfigFile(name string, explicit bool) (map[string]string, []error) {
	if name == "" {
		if name = defaultConfigFile(); name == "" {
			return nil, nil
		}
	}
	data, err := os.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !explicit:
		return nil, nil
	case err != nil:
		return nil, []error{err}
	}
	var given Config
	pos, err := decode.Into(data, &given)
	var problems []error
	var wrong input.Problems
	if errors.As(err, &wrong) && !slices.Contains(wrong, decode.EmptyDocument) { // every setting may be commented out
		for _, p := range wrong {
			problems = append(problems, fmt.Errorf("%s: %s", name, p))
		}
	}
	out := map[string]string{}
	for _, s := range given.settings() {
		if _, ok := pos[s.Name]; ok && !pos.Empty(s.Name) {
			out[s.Name] = *s.value
		}
	}
	return out, problems
}
