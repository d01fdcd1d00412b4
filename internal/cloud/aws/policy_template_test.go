package aws_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

//go:generate go test -run TestAccountTemplateIsGenerated -update .

var update = flag.Bool("update", false, "write generated files")

const templateFile = documents + "aws-account.yaml"

// The policies have no description: CloudFormation would replace a policy to change it, which it cannot do under the same name.
const (
	templateHead = `# Generated from aws-iam-*.json by "go generate ./internal/cloud/aws". DO NOT EDIT.
#
#   aws cloudformation deploy --stack-name ichor --template-file docs/reference/aws-account.yaml --capabilities CAPABILITY_NAMED_IAM
AWSTemplateFormatVersion: "2010-09-09"
Description: The permissions of the Ichor worker, and the permissions boundary of the roles that it creates.
Parameters:
  WorkerRole:
    Type: String
    Default: ""
    Description: The name of an existing role that gets the worker's policies. If it is empty, the stack creates the user ichor.
  ExtraBoundaryActions:
    Type: CommaDelimitedList
    Default: ""
    Description: Further actions that the roles of clusters may be granted, such as s3:GetObject,sqs:SendMessage.
Conditions:
  CreatesUser: !Equals [!Ref WorkerRole, ""]
  HasExtraActions: !Not [!Equals [!Join ["", !Ref ExtraBoundaryActions], ""]]
  InChina: !Equals [!Ref "AWS::Partition", aws-cn]
Resources:
  User:
    Type: AWS::IAM::User
    Condition: CreatesUser
    Properties:
      UserName: ichor
`
	templatePolicy = `  %s:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      ManagedPolicyName: %s
%s      PolicyDocument:
        Version: "2012-10-17"
        Statement:
`
	templateOfWorker = `      Users: !If [CreatesUser, [!Ref User], !Ref "AWS::NoValue"]
      Roles: !If [CreatesUser, !Ref "AWS::NoValue", [!Ref WorkerRole]]
`
	templateExtraActions = `          - !If
            - HasExtraActions
            - Sid: Extra
              Effect: Allow
              Action: !Ref ExtraBoundaryActions
              Resource: "*"
            - !Ref AWS::NoValue
`
)

// The template of CloudFormation has the documented policies.
func TestAccountTemplateIsGenerated(t *testing.T) {
	var b strings.Builder
	b.WriteString(templateHead)
	for _, p := range []struct{ id, name, file, holders, more string }{
		{"Policy", "ichor", policyFile, templateOfWorker, ""},
		{"RolesPolicy", "ichor-roles", rolesFile, templateOfWorker, ""},
		{"DeletePolicy", "ichor-delete", deletePolicyFile, templateOfWorker, ""},
		{"MirrorPolicy", "ichor-mirror", documents + "aws-iam-mirror-policy.json", templateOfWorker, ""},
		{"Boundary", "ichor-boundary", boundaryFile, "", templateExtraActions},
	} {
		fmt.Fprintf(&b, templatePolicy, p.id, p.name, p.holders)
		for _, s := range readPolicy(t, p.file).Statement {
			writeStatement(&b, s)
		}
		b.WriteString(p.more)
	}
	if *update {
		if err := os.WriteFile(templateFile, []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(b.String(), readText(t, templateFile)); diff != "" {
		t.Errorf("%s is outdated; run go generate ./internal/cloud/aws (-want +got):\n%s", templateFile, diff)
	}
}

func writeStatement(b *strings.Builder, s iam.Statement) {
	const indent = "            "
	list := func(indent, key string, values []string) {
		if len(values) == 1 {
			fmt.Fprintf(b, "%s%s: %s\n", indent, key, inAnyPartition(values[0]))
			return
		}
		fmt.Fprintf(b, "%s%s:\n", indent, key)
		for _, v := range values {
			fmt.Fprintf(b, "%s  - %s\n", indent, inAnyPartition(v))
		}
	}
	fmt.Fprintf(b, "%s- Sid: %s\n%sEffect: %s\n", indent[2:], s.Sid, indent, s.Effect)
	list(indent, "Action", s.Action)
	list(indent, "Resource", s.Resource)
	if len(s.Condition) > 0 {
		fmt.Fprintf(b, "%sCondition:\n", indent)
	}
	for _, op := range slices.Sorted(maps.Keys(s.Condition)) {
		fmt.Fprintf(b, "%s  %q:\n", indent, op) // without quotes, Null is YAML's null
		for _, key := range slices.Sorted(maps.Keys(s.Condition[op])) {
			list(indent+"    ", key, s.Condition[op][key])
		}
	}
}

// inAnyPartition returns the YAML for a value of a policy that is written for the partition aws.
func inAnyPartition(value string) string {
	if rest, ok := strings.CutPrefix(value, "arn:aws:"); ok {
		return fmt.Sprintf("!Sub %q", "arn:${AWS::Partition}:"+rest)
	}
	if value == "ec2.amazonaws.com" {
		return "!If [InChina, [ec2.amazonaws.com, ec2.amazonaws.com.cn], ec2.amazonaws.com]"
	}
	return fmt.Sprintf("%q", value)
}
