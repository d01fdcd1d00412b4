// Package addons has the activities that install, check and uninstall the Helm releases of addons, and attach their IAM policies.
package addons
