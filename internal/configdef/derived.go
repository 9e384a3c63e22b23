package configdef

// minISRMax keeps a stored min.insync.replicas within an int on every platform.
const minISRMax = 1 << 20

// MinISR returns a topic's min.insync.replicas. It is at least 1, and can exceed the number of replicas.
func (v View) MinISR(topic string) int {
	return int(min(max(v.Int(topic, MinInsyncReplicas), 1), minISRMax))
}

// Deletes reports whether retention applies to a topic.
func (v View) Deletes(topic string) bool {
	return v.Contains(topic, CleanupPolicy, "delete")
}

// Compacts reports whether a topic's cleanup policy includes compaction.
func (v View) Compacts(topic string) bool {
	return v.Contains(topic, CleanupPolicy, "compact")
}
