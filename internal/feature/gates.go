package feature

import (
	"fmt"

	"tidemark/internal/metadata"
)

// CheckRegistration returns why a node may not join the cluster, or nil.
func CheckRegistration(img *metadata.Image, n Node) error {
	for _, c := range Capabilities {
		if c.Advisory || c.Supported(n.Features) || c.admits(img, n) {
			continue
		}
		if example, ok := c.InUse(img); ok {
			return Use{c, example}.excludes(n)
		}
	}
	return nil
}

// admits applies the capability's Admission to a node that lacks it.
func (c *Capability) admits(img *metadata.Image, n Node) bool {
	switch c.Admits {
	case AdmitRegistered:
		old := img.Brokers[n.ID]
		return old != nil && !c.Supported(old.Features)
	case AdmitWhileMixed:
		_, mixed := c.LackingBroker(img)
		return mixed
	}
	return false
}

func (u Use) excludes(n Node) error {
	return fmt.Errorf("%s, but the cluster uses %s. %s, or first %s", u.Describe(n), u, u.Remedy(n), u.Disable)
}

// Remedy is the instruction that gives a node the capability.
func (c *Capability) Remedy(n Node) string {
	if n.Role == Broker && c.BrokerSetting != "" {
		return "Upgrade or reconfigure that node"
	}
	return "Upgrade that node"
}
