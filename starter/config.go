package starter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/workflows/api"
)

// Forms of output.
const (
	outputText = "text"
	outputJSON = "json"
	// outputMarkdown is for ichor plan only.
	outputMarkdown = "markdown"
)

// config has the settings of the command line, with their names in the configuration file. A flag wins over
// its environment variable, the variable over the file, and the file over the default. Temporal's own settings
// are read as by the temporal CLI (TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_PROFILE, its file, …).
type config struct {
	Store     string `json:"store" text:"free"`
	StoreKey  string `json:"store-key" text:"free"`
	TaskQueue string `json:"task-queue"`
	CodecKeys string `json:"codec-keys"`
	Output    string `json:"output"`
	Address   string `json:"address"`
	Namespace string `json:"namespace"`
	Profile   string `json:"profile"`
	// local is the installation of ichor up if the settings select no other one, and otherwise nil.
	local *localInstallation
	// file is the configuration file if a setting names it.
	file  string
	route route
}

// setting ties a value to its flag, its variable and its key in the file.
type setting struct {
	name, short, usage string
	value              *string
	// envless settings have no variable of Ichor's: Temporal has one.
	envless bool
}

func (c *config) settings() []setting {
	return []setting{
		{name: "store", value: &c.Store, usage: "URL of the encrypted store (default: in the user's data folder)"},
		{name: "store-key", value: &c.StoreKey, usage: "URL of the store's key (default: a key file beside a file store)"},
		{name: "task-queue", value: &c.TaskQueue, usage: "the Ichor workers' task queue"},
		{name: "codec-keys", value: &c.CodecKeys, usage: "comma-separated references to payload encryption keys; the first key encrypts"},
		{name: "output", short: "o", value: &c.Output, usage: "text, json or (for ichor plan) markdown"},
		{name: "address", value: &c.Address, usage: "Temporal host:port [TEMPORAL_ADDRESS]", envless: true},
		{name: "namespace", value: &c.Namespace, usage: "Temporal namespace [TEMPORAL_NAMESPACE]", envless: true},
		{name: "profile", value: &c.Profile, usage: "profile in Temporal's configuration file [TEMPORAL_PROFILE]", envless: true},
	}
}

func (s setting) variable() string {
	return "ICHOR_" + strings.ToUpper(strings.ReplaceAll(s.name, "-", "_"))
}

// addFlags offers the settings as flags and returns a function that resolves
// them after parsing. It reports every problem at once.
func (c *config) addFlags(flags *pflag.FlagSet) func(getenv func(string) string) error {
	*c = config{TaskQueue: api.TaskQueue, Output: outputText}
	given := map[string]*string{}
	for _, s := range c.settings() {
		usage := s.usage
		if !s.envless {
			usage += " [" + s.variable() + "]"
		}
		given[s.name] = flags.StringP(s.name, s.short, *s.value, usage)
	}
	file := flags.String("config", "", "configuration file (default: ichor/config.yaml in the user's configuration folder) [ICHOR_CONFIG]")
	flags.Bool("direct", false, "use Temporal and the store, although you are signed in to a server")
	return func(getenv func(string) string) error {
		explicit := flags.Changed("config")
		if !explicit {
			*file = getenv("ICHOR_CONFIG")
			explicit = *file != ""
		}
		c.file = *file
		fromFile, problems := readConfigFile(*file, explicit)
		for _, s := range c.settings() {
			if v, ok := fromFile[s.name]; ok {
				*s.value = v
			}
			if v := getenv(s.variable()); v != "" && !s.envless {
				*s.value = v
			}
			if flags.Changed(s.name) {
				*s.value = *given[s.name]
			}
			*s.value = cluster.Trim(*s.value) // from a copied line or a file's end
		}
		if err := errors.Join(append(problems, c.validate()...)...); err != nil {
			return usageError{Err: fmt.Errorf("configuration: %s", strings.ReplaceAll(err.Error(), "\n", "; "))}
		}
		return c.findLocal()
	}
}

func (c *config) validate() []error {
	var problems []error
	if c.Output != outputText && c.Output != outputJSON && c.Output != outputMarkdown {
		problems = append(problems, fmt.Errorf("output: %q is neither text nor json", c.Output))
	}
	if c.TaskQueue == "" {
		problems = append(problems, errors.New("task-queue: is empty"))
	}
	for i, ref := range c.codecRefs() {
		if err := ref.Validate(); err != nil {
			problems = append(problems, fmt.Errorf("codec-keys: number %d %w", i+1, err))
		}
	}
	return problems
}

func (c *config) codecRefs() []secrets.Ref {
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
	var given config
	pos, err := decode.Into(data, &given)
	var problems []error
	var wrong cluster.Problems
	if errors.As(err, &wrong) && !slices.Contains(wrong, decode.EmptyDocument) { // every setting may be commented out
		for _, p := range wrong {
			problems = append(problems, fmt.Errorf("%s: %s", name, p))
		}
	}
	out := map[string]string{}
	for _, s := range given.settings() {
		if _, ok := pos[s.name]; ok && !pos.Empty(s.name) {
			out[s.name] = *s.value
		}
	}
	return out, problems
}
