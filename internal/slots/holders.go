package slots

import "strings"

// ParseHolders reads the reply to CLUSTER NODES. It returns the id of the server that has replied,
// and those of the servers that own a slot or are receiving one from it.
func ParseHolders(text string) (self string, holders []string) {
	const flags, firstSlot = 2, 8
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) > flags && strings.Contains(fields[flags], "myself") {
			self = fields[0]
		}
		if len(fields) <= firstSlot {
			continue
		}
		holders = append(holders, fields[0])
		for _, slot := range fields[firstSlot:] {
			if _, to, moving := strings.Cut(slot, "->-"); moving {
				holders = append(holders, strings.TrimSuffix(to, "]"))
			}
		}
	}
	return self, holders
}
