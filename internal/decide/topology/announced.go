package topology

// Addresses returns where a server may be that a witness has announced, the likeliest first.
func Addresses(witness, announced string) []string {
	return appendNew([]string{seenFrom(witness, announced)}, announced)
}

// SameMaster reports whether the Sentinels at two endpoints name one server, as a [Poll] counts it.
func SameMaster(witness string, c Nomination, otherWitness string, other Nomination) bool {
	c.located, other.located = seenFrom(witness, c.Endpoint), seenFrom(otherWitness, other.Endpoint)
	return c.sameServer(other)
}
