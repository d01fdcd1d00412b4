// Package upgrade brings the nodes of a cluster to other versions and configs. Stages records one stage and rolls it out from node
// to node, UpgradeNode works on one node, and Control applies the requests of operators meanwhile. Package apply plans the stages
// and decides what comes before and after them.
package upgrade
