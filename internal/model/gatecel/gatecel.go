// Package gatecel compiles the CEL expressions of health gates, so that validation and evaluation accept the same ones.
package gatecel

import (
	"fmt"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/ext"
)

const (
	// maxCost bounds one evaluation, in CEL's own units: as much as Kubernetes allows one expression of an admission policy
	// (k8s.io/apiserver/pkg/apis/cel.PerCallLimit).
	maxCost = 1_000_000
	// MaxLength bounds the text of an expression, in bytes; cost counts only what runs.
	MaxLength = 16 << 10
)

// Compile checks an expression over `object`. The error is the reason of a problem: a sentence without its subject, the expression.
func Compile(expression string) (cel.Program, error) {
	if len(expression) > MaxLength {
		return nil, fmt.Errorf("is longer than %d bytes", MaxLength)
	}
	env, err := cel.NewEnv(cel.Variable("object", cel.DynType), cel.OptionalTypes(), ext.Strings(), ext.Lists(), ext.Sets(), ext.Math())
	if err != nil {
		return nil, fmt.Errorf("cannot be compiled: %w", err)
	}
	ast, issues := env.Compile(expression)
	if issues.Err() != nil {
		first := issues.Errors()[0]
		return nil, fmt.Errorf("does not compile as CEL, at %d:%d: %s", first.Location.Line(), first.Location.Column()+1, first.Message)
	}
	if t := ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("returns %s, not true or false", t)
	}
	program, err := env.Program(ast, cel.CostLimit(maxCost), cel.InterruptCheckFrequency(1000))
	if err != nil {
		return nil, fmt.Errorf("cannot be run: %w", err)
	}
	return program, nil
}
