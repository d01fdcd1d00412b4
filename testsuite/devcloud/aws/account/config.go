package account

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Names of the one account and region.
const (
	AccountID = "123456789012"
	Region    = "eu-central-1"
)

// Latencies are simulated durations; the clock's speed divides them. The
// defaults are guesses, except for Retention (SDK, DescribeInstances).
type Latencies struct {
	API       time.Duration `json:"api"`       // every API call
	Launch    time.Duration `json:"launch"`    // RunInstances until running
	Start     time.Duration `json:"start"`     // StartInstances until running
	Stop      time.Duration `json:"stop"`      // StopInstances until stopped
	Terminate time.Duration `json:"terminate"` // TerminateInstances until terminated
	Retention time.Duration `json:"retention"` // for how long a terminated instance is shown
	Register  time.Duration `json:"register"`  // RegisterImage until available
	Snapshot  time.Duration `json:"snapshot"`  // CompleteSnapshot until completed
	Associate time.Duration `json:"associate"` // an instance profile, until associated or disassociated
}

// DefaultLatencies returns the latencies used when none are given.
func DefaultLatencies() Latencies {
	return Latencies{
		API: 120 * time.Millisecond, Launch: 15 * time.Second, Start: 15 * time.Second, Stop: 20 * time.Second,
		Terminate: 25 * time.Second, Retention: time.Hour, Register: 5 * time.Second, Snapshot: 5 * time.Second,
		Associate: 5 * time.Second,
	}
}

// Settings are limits and defects of the account, which may change at any time.
// They replace each other as a whole.
type Settings struct {
	// Visibility is how long (simulated) an action does not see a new resource: reads by id
	// end in ….NotFound, and lists do not have it. Keys are actions of EC2; "Describe*" stands
	// for all that read, "*" for all. An exact name wins. "InstanceProfile" is how long EC2 does not know
	// a profile that has got its role.
	Visibility map[string]Duration `json:"visibility"`
	// VCPUs is the quota of On-Demand instances by bucket ("standard" for types
	// that begin with A, C, D, H, I, M, R, T or Z, "g" for G and VT), SpotVCPUs
	// that of Spot instances. A missing bucket has no limit.
	VCPUs     map[string]int `json:"vcpus"`
	SpotVCPUs map[string]int `json:"spotVcpus"`
	// Capacity is how many more instances can be launched or started, by
	// "type@zone" or "type"; what is missing is unlimited. It counts down.
	Capacity map[string]int `json:"capacity"`
	// VPCs and RulesPerGroup are quotas; zero means unlimited.
	VPCs          int `json:"vpcs"`
	RulesPerGroup int `json:"rulesPerGroup"`
	// MissingProfiles are instance profiles that EC2 does not know (yet).
	MissingProfiles []string `json:"missingProfiles"`
	// EmptyProfiles are instance profiles without a role.
	EmptyProfiles []string `json:"emptyProfiles"`
	// MissingPolicies are policies of the account itself that do not exist. All others do.
	MissingPolicies []string `json:"missingPolicies"`
	// WithoutRolesPolicy takes the policy for the roles of clusters from the worker.
	WithoutRolesPolicy bool `json:"withoutRolesPolicy"`
	// BlockPublicPolicy and RestrictPublicBuckets are the account's Block Public Access in S3.
	BlockPublicPolicy     bool `json:"blockPublicPolicy"`
	RestrictPublicBuckets bool `json:"restrictPublicBuckets"`
	// ForeignBuckets belong to another account. They are names, or patterns of path.Match.
	ForeignBuckets []string `json:"foreignBuckets"`
	// PageLimit bounds pages; a request may ask for less.
	PageLimit int `json:"pageLimit"`
	// Denied are actions that the caller's policy forbids.
	Denied []string `json:"denied"`
	// FreePlan refuses instance types that are not eligible for the Free Tier.
	FreePlan bool `json:"freePlan"`
	// NoLoadBalancers refuses every new load balancer, as AWS does in many new accounts.
	NoLoadBalancers bool `json:"noLoadBalancers"`
	// Keys maps access keys to secrets; a session token, if any, follows the
	// secret after a colon. Empty means DefaultKey only.
	Keys map[string]string `json:"keys"`
}

// NewAccount are the settings of an account that was opened today: five vCPUs, and none
// for machines with GPUs.
func NewAccount() Settings {
	s := DefaultSettings()
	s.VCPUs, s.SpotVCPUs = map[string]int{"standard": 5, "g": 0, "p": 0}, map[string]int{"standard": 5, "g": 0, "p": 0}
	s.VPCs = 5
	return s
}

// Quota returns the vCPUs that a quota of EC2 allows, by its code; false if there is no limit.
func (s Settings) Quota(code string) (int, bool) {
	limits, bucket := s.bucketOf(code)
	n, ok := limits[bucket]
	return n, ok
}

// SetQuota changes a quota for which Quota returns true.
func (s Settings) SetQuota(code string, vcpus int) {
	limits, bucket := s.bucketOf(code)
	limits[bucket] = vcpus
}

func (s Settings) bucketOf(code string) (limits map[string]int, bucket string) {
	for bucket, codes := range map[string][2]string{
		"standard": {"L-1216C47A", "L-34B43A08"}, "g": {"L-DB2E81BA", "L-3819A6DF"}, "p": {"L-417A185B", "L-7212CCBC"},
	} {
		switch code {
		case codes[0]:
			return s.VCPUs, bucket
		case codes[1]:
			return s.SpotVCPUs, bucket
		}
	}
	return nil, ""
}

// DefaultKey and DefaultSecret are the credentials of the account's owner. They protect
// nothing.
const (
	DefaultKey    = "AKIADEVCLOUDEXAMPLE0"
	DefaultSecret = "devcloud/opens/for/everybody/on/loopback"
)

// DefaultSettings are those of a usual account.
func DefaultSettings() Settings {
	return Settings{
		Visibility: map[string]Duration{
			"Describe*": Duration(time.Second), "DescribeInstances": Duration(2 * time.Second),
			"CreateTags": Duration(time.Second), "TerminateInstances": Duration(time.Second), "PutSnapshotBlock": Duration(2 * time.Second),
			profileLag: Duration(8 * time.Second),
		},
		VCPUs: map[string]int{"standard": 1920, "g": 64}, SpotVCPUs: map[string]int{"standard": 640, "g": 64},
		VPCs: 50, RulesPerGroup: 60, PageLimit: 1000,
	}
}

// Duration marshals as text, like "90s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// Settings returns the current settings.
func (a *Account) Settings() Settings {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.settings.clone()
}

// SetSettings replaces all settings.
func (a *Account) SetSettings(s Settings) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.settings = s.clone()
}

func (s Settings) clone() Settings {
	s.Visibility, s.VCPUs, s.SpotVCPUs = maps.Clone(s.Visibility), maps.Clone(s.VCPUs), maps.Clone(s.SpotVCPUs)
	s.Capacity, s.Keys = maps.Clone(s.Capacity), maps.Clone(s.Keys)
	s.EmptyProfiles, s.ForeignBuckets = slices.Clone(s.EmptyProfiles), slices.Clone(s.ForeignBuckets)
	s.MissingProfiles, s.MissingPolicies, s.Denied = slices.Clone(s.MissingProfiles), slices.Clone(s.MissingPolicies), slices.Clone(s.Denied)
	return s
}

// Secret returns the secret and the session token of an access key.
func (a *Account) Secret(key string) (secret, session string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.settings.Keys) == 0 {
		return DefaultSecret, "", key == DefaultKey
	}
	both, ok := a.settings.Keys[key]
	secret, session, _ = strings.Cut(both, ":")
	return secret, session, ok
}

// Denies reports whether the settings forbid an action.
func (a *Account) Denies(action string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.settings.Denied, action)
}
