// Package bounded keeps a map from growing without end.
package bounded

// Put stores a value in *m, which may be nil. If the map has reached its limit, a new key takes the
// place of a random one, so that every entry has a chance to stay.
func Put[K comparable, V any](m *map[K]V, limit int, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}

	if _, known := (*m)[key]; !known && len(*m) >= limit {
		for other := range *m {
			delete(*m, other)
			break
		}
	}
	(*m)[key] = value
}
