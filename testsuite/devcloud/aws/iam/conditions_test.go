package iam

import "testing"

func TestConditions(t *testing.T) {
	need := Need{Action: "ec2:CreateTags", Resource: own, Context: map[string][]string{
		"aws:TagKeys": {"a", "b"}, "aws:ResourceTag/of": {"demo"}, "aws:PrincipalTag/name": {"demo"}, "aws:SecureTransport": {"true"}, "arn": {own},
	}}
	for condition, want := range map[string]bool{
		`"StringEquals": {"AWS:resourcetag/OF": "demo"}`:                     true,
		`"StringEquals": {"ec2:ResourceTag/of": "demo"}`:                     true,
		`"StringEquals": {"iam:ResourceTag/of": "demo"}`:                     false,
		`"StringEquals": {"aws:ResourceTag/of": "${aws:PrincipalTag/name}"}`: true,
		`"StringLike": {"aws:ResourceTag/of": "${aws:PrincipalTag/none}*"}`:  false,
		`"StringEquals": {"none": "x"}`:                                      false,
		`"StringEqualsIfExists": {"none": "x"}`:                              true,
		`"StringEqualsIfExists": {"aws:ResourceTag/of": "x"}`:                false,
		`"StringNotEquals": {"none": "x"}`:                                   true,
		`"StringNotEquals": {"aws:ResourceTag/of": ["x", "y"]}`:              true,
		`"StringNotEquals": {"aws:ResourceTag/of": ["x", "demo"]}`:           false,
		`"ForAllValues:StringEquals": {"aws:TagKeys": ["a", "b", "c"]}`:      true,
		`"ForAllValues:StringEquals": {"aws:TagKeys": "a"}`:                  false,
		`"ForAllValues:StringEquals": {"none": "a"}`:                         true,
		`"ForAnyValue:StringEquals": {"aws:TagKeys": "a"}`:                   true,
		`"ForAnyValue:StringNotEquals": {"aws:TagKeys": "a"}`:                true,
		`"ForAnyValue:StringNotEquals": {"none": "a"}`:                       false,
		`"Bool": {"aws:SecureTransport": true}`:                              true,
		`"Bool": {"aws:SecureTransport": "false"}`:                           false,
		`"Null": {"none": true}`:                                             true,
		`"ArnNotLike": {"arn": "arn:aws:ec2:*:*:instance/*"}`:                false,
	} {
		p := parse(t, `{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {`+condition+`}}`)
		if p.Allows(need) != want {
			t.Errorf("%s: want %t", condition, want)
		}
	}
}

func TestExceptions(t *testing.T) {
	const all = `{"Effect": "Allow", "Action": "*", "Resource": "*"}`
	for statement, want := range map[string]bool{
		`{"Effect": "Deny", "NotAction": "ec2:*", "Resource": "*"}`:                                                 true,
		`{"Effect": "Deny", "NotAction": "s3:*", "Resource": "*"}`:                                                  false,
		`{"Effect": "Deny", "Action": "*", "NotResource": "arn:aws:ec2:*:*:instance/*"}`:                            true,
		`{"Effect": "Deny", "Action": "*", "NotResource": "arn:aws:ec2:*:*:volume/*"}`:                              false,
		`{"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"Null": {"aws:ResourceTag/x": "false"}}}`: true,
	} {
		one, err := Parse([]byte(`{"Version": "2012-10-17", "Statement": ` + statement + `}`))
		if err != nil || Join(parse(t, all), one).Allows(Need{Action: "ec2:StopInstances", Resource: own, Missing: true}) != want {
			t.Errorf("%s: want %t; %v", statement, want, err)
		}
	}
}
