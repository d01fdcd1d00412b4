package roles

import (
	"cmp"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
)

// Boundary is the name of the managed policy that limits the roles of clusters.
const Boundary = "ichor-boundary"

const ownPolicy = account.IAM + "policy/"

// document is a policy with the text in which it came.
type document struct {
	text   string
	policy iam.Policy
}

// What IAM checks beyond the grammar. Package iam names a statement without a Sid "statement N".
var (
	validSid      = regexp.MustCompile(`^([0-9A-Za-z]+|statement \d+)$`)
	validAction   = regexp.MustCompile(`^(\*|[0-9A-Za-z-]+:[0-9A-Za-z*?]+)$`)
	validResource = regexp.MustCompile(`^(\*|arn:(aws|\*):[^:]+:[^:]*:.*:.+)$`)
)

func read(parse func([]byte) (iam.Policy, error), text string) (document, error) {
	p, err := parse([]byte(text))
	if err != nil {
		return document{}, query.Refuse("MalformedPolicyDocument", "Syntax errors in %v", err)
	}
	for _, s := range p.Statement {
		for valid, values := range map[*regexp.Regexp][]string{
			validSid: {s.Sid}, validAction: slices.Concat(s.Action, s.NotAction), validResource: slices.Concat(s.Resource, s.NotResource),
		} {
			if i := slices.IndexFunc(values, func(v string) bool { return !valid.MatchString(v) }); i >= 0 {
				return document{}, query.Refuse("MalformedPolicyDocument", "%q is not valid in statement %s.", values[i], s.Sid)
			}
		}
	}
	return document{text, p}, nil
}

func mustRead(parse func([]byte) (iam.Policy, error), text string) document {
	d, err := read(parse, text)
	if err != nil {
		panic(err) // it is a part of this program
	}
	return d
}

func allowing(actions ...string) document {
	return mustRead(iam.Parse, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["`+strings.Join(actions, `","`)+`"],"Resource":"*"}]}`)
}

func (d document) size() int { return len(strings.Join(strings.Fields(d.text), "")) }

// encoded is the text as answers have it: by RFC 3986, so without + for a space.
func (d document) encoded() string { return strings.ReplaceAll(url.QueryEscape(d.text), "+", "%20") }

// ofAWS are the policies of AWS itself that exist here, with the main ones of their rights.
var ofAWS = map[string]document{
	"AdministratorAccess":                   allowing("*"),
	"AmazonEC2ContainerRegistryReadOnly":    allowing("ecr:GetAuthorizationToken", "ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"),
	"AmazonS3ReadOnlyAccess":                allowing("s3:Get*", "s3:List*"),
	"service-role/AmazonEBSCSIDriverPolicy": allowing("ec2:DescribeVolumes", "ec2:AttachVolume", "ec2:DetachVolume"),
}

// harmless is the document of a policy of the account that nobody has written.
var harmless = allowing("sts:GetCallerIdentity")

// managed finds a managed policy. The caller holds the lock.
func (s *Service) managed(arn string) (document, error) {
	name, own := strings.CutPrefix(arn, ownPolicy)
	d, written := s.policies[name]
	switch {
	case !strings.HasPrefix(arn, "arn:aws:iam::"):
		return document{}, query.Refuse("InvalidInput", "ARN %s is not valid.", arn)
	case !own:
		if d, ok := ofAWS[strings.TrimPrefix(arn, "arn:aws:iam::aws:policy/")]; ok {
			return d, nil
		}
	case slices.Contains(s.account.Settings().MissingPolicies, name):
	case written:
		return d, nil
	case name == Boundary:
		return s.boundary, nil
	default:
		return harmless, nil
	}
	return document{}, missing("Policy %s does not exist or is not attachable.", arn)
}

func readManaged(text string) (document, error) {
	d, err := read(iam.Parse, text)
	if err == nil && d.size() > managedSize {
		err = exceeded("PolicySize", managedSize)
	}
	return d, err
}

// SetBoundary sets the document that the policy Boundary has from the beginning, and after Reset.
func (s *Service) SetBoundary(text []byte) error {
	d, err := readManaged(string(text))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.boundary = d
	return nil
}

// SetPolicy creates or replaces a managed policy of the account, as its administrator would.
func (s *Service) SetPolicy(name string, text []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(name, string(text))
}

func (s *Service) write(name, text string) error {
	d, err := readManaged(text)
	if err != nil {
		return err
	}
	s.policies[name] = d
	if settings := s.account.Settings(); slices.Contains(settings.MissingPolicies, name) {
		settings.MissingPolicies = slices.DeleteFunc(settings.MissingPolicies, func(n string) bool { return n == name })
		s.account.SetSettings(settings)
	}
	return nil
}

// version is the only one of each policy.
const version = "v1"

type onePolicy struct {
	Name       string `xml:"Policy>PolicyName"`
	ARN        string `xml:"Policy>Arn"`
	Version    string `xml:"Policy>DefaultVersionId"`
	Attachable bool   `xml:"Policy>IsAttachable"`
}

func createPolicy(s *Service, in struct{ PolicyName, PolicyDocument, Description string }) (onePolicy, error) {
	if err := checkName(in.PolicyName, 128); err != nil {
		return onePolicy{}, err
	}
	if _, err := s.managed(ownPolicy + in.PolicyName); err == nil {
		return onePolicy{}, conflict("EntityAlreadyExists", "A policy called %s already exists.", in.PolicyName)
	}
	return onePolicy{in.PolicyName, ownPolicy + in.PolicyName, version, true}, s.write(in.PolicyName, in.PolicyDocument)
}

func getPolicy(s *Service, in struct{ PolicyArn string }) (onePolicy, error) {
	_, err := s.managed(in.PolicyArn)
	return onePolicy{path.Base(in.PolicyArn), in.PolicyArn, version, true}, err
}

type oneVersion struct {
	Document string `xml:"PolicyVersion>Document"`
	ID       string `xml:"PolicyVersion>VersionId"`
	Default  bool   `xml:"PolicyVersion>IsDefaultVersion"`
}

func getPolicyVersion(s *Service, in struct {
	PolicyArn string
	VersionID string `query:"VersionId"`
},
) (oneVersion, error) {
	d, err := s.managed(in.PolicyArn)
	if err == nil && in.VersionID != version {
		err = missing("Policy %s version %s does not exist or is not attachable.", in.PolicyArn, in.VersionID)
	}
	return oneVersion{d.encoded(), version, true}, err
}

// Attached returns the ARNs of the managed policies of a role.
func (s *Service) Attached(role string) []string { return s.All()[role] }

// All returns the ARNs of the managed policies of all roles that have some.
func (s *Service) All() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]string{}
	for _, r := range s.roles {
		if len(r.attached) > 0 {
			out[r.Name] = slices.Clone(r.attached)
		}
	}
	return out
}

type ofRole struct {
	paging
	RoleName string
}

type attachedPolicy struct{ PolicyName, PolicyArn string }

type attachedList struct {
	Policies []attachedPolicy `xml:"AttachedPolicies>member"`
	more
}

func listAttached(s *Service, in ofRole) (out attachedList, err error) {
	r, err := s.role(in.RoleName)
	if err != nil {
		return out, err
	}
	for _, arn := range r.attached {
		out.Policies = append(out.Policies, attachedPolicy{path.Base(arn), arn})
	}
	out.Policies, out.more, err = page(s, out.Policies, in.paging, func(p attachedPolicy) string { return p.PolicyArn })
	return out, err
}

type attachment struct{ RoleName, PolicyArn string }

// attach succeeds for a policy that the role has.
func attach(s *Service, in attachment) (none, error) {
	r, noRole := s.role(in.RoleName)
	_, noPolicy := s.managed(in.PolicyArn)
	switch err := cmp.Or(noRole, noPolicy); {
	case err != nil:
		return none{}, err
	case slices.Contains(r.attached, in.PolicyArn):
	case len(r.attached) >= policiesPerRole:
		return none{}, exceeded("PoliciesPerRole", policiesPerRole)
	default:
		r.attached = append(r.attached, in.PolicyArn)
	}
	return none{}, nil
}

func detach(s *Service, in attachment) (none, error) {
	r, err := s.role(in.RoleName)
	if err != nil {
		return none{}, err
	}
	i := slices.Index(r.attached, in.PolicyArn)
	if i < 0 {
		return none{}, missing("Policy %s was not found.", in.PolicyArn)
	}
	r.attached = slices.Delete(r.attached, i, i+1)
	return none{}, nil
}

type inlineList struct {
	Names []string `xml:"PolicyNames>member"`
	more
}

func listInline(s *Service, in ofRole) (out inlineList, err error) {
	r, err := s.role(in.RoleName)
	if err != nil {
		return out, err
	}
	out.Names, out.more, err = page(s, slices.Sorted(maps.Keys(r.inline)), in.paging, func(name string) string { return name })
	return out, err
}

type inlineName struct{ RoleName, PolicyName string }

type inlinePolicy struct{ RoleName, PolicyName, PolicyDocument string }

// withInline finds a role that has an inline policy.
func (s *Service) withInline(in inlineName) (*role, error) {
	r, err := s.role(in.RoleName)
	if err == nil && r.inline[in.PolicyName].text == "" {
		return nil, missing("The role policy with name %s cannot be found.", in.PolicyName)
	}
	return r, err
}

func getInline(s *Service, in inlineName) (inlinePolicy, error) {
	r, err := s.withInline(in)
	if err != nil {
		return inlinePolicy{}, err
	}
	return inlinePolicy{r.Name, in.PolicyName, r.inline[in.PolicyName].encoded()}, nil
}

func putInline(s *Service, in inlinePolicy) (none, error) {
	r, noRole := s.role(in.RoleName)
	d, malformed := read(iam.Parse, in.PolicyDocument)
	if err := cmp.Or(checkName(in.PolicyName, 128), noRole, malformed); err != nil {
		return none{}, err
	}
	size := d.size()
	for name, other := range r.inline {
		if name != in.PolicyName {
			size += other.size()
		}
	}
	if size > inlineSize {
		return none{}, conflict("LimitExceeded", "Maximum policy size of %d bytes exceeded for role %s", inlineSize, r.Name)
	}
	r.inline[in.PolicyName] = d
	return none{}, nil
}

func deleteInline(s *Service, in inlineName) (none, error) {
	r, err := s.withInline(in)
	if err == nil {
		delete(r.inline, in.PolicyName)
	}
	return none{}, err
}
