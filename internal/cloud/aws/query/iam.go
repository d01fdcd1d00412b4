package query

import (
	"context"
	"net/http"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// IAM returns a client for the configured URL, or else for that of the region's partition (IAM, endpoints and quotas).
func IAM(cfg sdk.Config, configured *string, client *http.Client) *Client {
	c := &Client{Service: "iam", Version: "2010-05-08", HTTP: client, Credentials: cfg.Credentials, URL: sdk.ToString(configured), Region: cfg.Region}
	switch {
	case c.URL != "":
	case strings.HasPrefix(cfg.Region, "cn-"):
		c.URL, c.Region = "https://iam.cn-north-1.amazonaws.com.cn/", "cn-north-1"
	case strings.HasPrefix(cfg.Region, "us-gov-"):
		c.URL, c.Region = "https://iam.us-gov.amazonaws.com/", "us-gov-west-1"
	default:
		c.URL, c.Region = "https://iam.amazonaws.com/", "us-east-1"
	}
	return c
}

// ConfiguredEndpoint returns the URL of a service, by the SDK's id for it, in the environment or the shared files, as the SDK's clients find
// theirs; nil if there is none.
func ConfiguredEndpoint(cfg sdk.Config, id string) *string {
	ctx := context.Background() // the sources are in memory
	if ignored, _, err := config.GetIgnoreConfiguredEndpoints(ctx, cfg.ConfigSources); ignored && err == nil {
		return cfg.BaseEndpoint
	}
	for _, source := range cfg.ConfigSources {
		if s, ok := source.(interface {
			GetServiceBaseEndpoint(ctx context.Context, service string) (string, bool, error)
		}); ok {
			if e, found, err := s.GetServiceBaseEndpoint(ctx, id); found && err == nil {
				return &e
			}
		}
	}
	return cfg.BaseEndpoint
}
