// Package cluster tests locks on a real Redis Cluster while its slots move and its masters change.
package cluster
