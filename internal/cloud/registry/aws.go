//go:build !slim

package registry

import "github.com/ichor-project/ichor/internal/cloud/aws"

var openAWS = aws.Open
