// Package notify has the activities that send notifications to webhooks, Slack, Alertmanager and PagerDuty.
package notify
