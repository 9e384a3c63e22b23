package txn

// Memory is shared by the Cores of a broker, which may have less memory than Config.StateBytes assumes.
// Its methods must not block or call the Core.
//
// It only rejects. Evictions depend on Config.StateBytes alone, because the next coordinator must be able
// to infer them (mayHaveEvicted).
type Memory interface {
	// Charge counts a change in the memory of a Core.
	Charge(bytes int64)
	// Fits reports whether the broker could hold that multiple of what has been charged.
	Fits(factor float64) bool
}

// LimitBy makes the Core count its ids in m, and reject new ones that do not fit. Call it before Loaded.
func (c *Core) LimitBy(m Memory) { c.limit = m }

// beginCounting runs after loading, because the host abandons a Core that fails to load without calling Unload.
func (c *Core) beginCounting() {
	c.memory = c.limit
	c.chargeBroker(c.bytes)
}

// Unload releases the memory of all ids. The Core must not be used afterwards.
func (c *Core) Unload() {
	c.chargeBroker(-c.bytes)
	c.memory = nil
}

func (c *Core) chargeBroker(bytes int64) {
	if c.memory != nil {
		c.memory.Charge(bytes)
	}
}

// fitsBroker applies the surcharge of o to the whole broker, so that the heaviest application is rejected
// first there too. Ids are hashed to partitions, so this Core is a sample of all.
func (c *Core) fitsBroker(o owner) bool {
	if c.memory == nil {
		return true
	}
	if c.bytes == 0 {
		return c.memory.Fits(1)
	}
	return c.memory.Fits(float64(c.pressure(o)) / float64(c.bytes))
}
