// Package failover tests the failover guard with random accidents on real servers.
// docs/accidents.md describes the method.
package failover
