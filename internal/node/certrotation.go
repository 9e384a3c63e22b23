package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/auth/transport"
	"tidemark/internal/config"
	"tidemark/internal/metadata"
)

// onMetadata returns a metadata subscriber that applies dynamic TLS configs. Configs replayed before the
// broker serves clients were validated when they were set, and replace the static ones unconditionally.
func (c *certificates) onMetadata(serving <-chan struct{}) func(*metadata.Image, *metadata.Delta) {
	return func(img *metadata.Image, delta *metadata.Delta) {
		if len(c.endpoints) == 0 || delta != nil && len(delta.ConfigChanges()) == 0 {
			return
		}
		view, dynamic := c.cfg.View(img), map[string]string{}
		maps.Copy(dynamic, view.NodeConfigs()) // stores are never the cluster's
		if value, ok := view.Dynamic()[config.ValidateCertificates]; ok {
			dynamic[config.ValidateCertificates] = value
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if maps.Equal(dynamic, c.stored()) {
			return
		}
		c.dynamic.Store(&dynamic)
		select {
		case <-serving:
			c.reloadLocked(false)
		default:
			c.reloadLocked(true)
		}
	}
}

// refresh applies changed files and provider values, and retries rejected ones.
func (c *certificates) refresh() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadLocked(false)
}

func (c *certificates) reloadLocked(startup bool) {
	for _, name := range slices.Sorted(maps.Keys(c.endpoints)) {
		var changed bool
		var notes []string
		next, err := c.cfg.CurrentTLS(name, c.stored())
		if err == nil {
			p := c.policy(name, c.stored())
			p.Skip = p.Skip || startup
			changed, notes, err = c.endpoints[name].Update(next, p)
		}
		if err == nil {
			c.rejected.Delete(name)
		} else if last, _ := c.rejected.Swap(name, err); fmt.Sprint(last) != err.Error() {
			c.log.Error("failed to reload certificates; keeping the previous certificates", "listener", name, "err", err)
		}
		if changed && !startup {
			c.reloaded.Store(name, time.Now())
		}
		if changed {
			c.log.Info("certificates reloaded for new connections", "listener", name, "notes", fmt.Sprint(notes))
		}
	}
}

// reloadErrors returns, by listener, why changed stores are not in use.
func (c *certificates) reloadErrors() map[string]error {
	out := map[string]error{}
	for name, reason := range c.rejected.Range {
		out[name.(string)] = reason.(error)
	}
	return out
}

// validate checks proposed dynamic configs against the listeners that they name.
func (c *certificates) validate(dynamic map[string]string) error {
	if err := c.cfg.CheckStoreLocations(c.stored(), dynamic); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.endpoints)) {
		prefix := "listener.name." + strings.ToLower(name) + ".ssl."
		if !slices.ContainsFunc(slices.Collect(maps.Keys(dynamic)), func(key string) bool { return strings.HasPrefix(key, prefix) }) {
			continue
		}
		next, err := c.cfg.CurrentTLS(name, dynamic)
		if err == nil {
			err = c.endpoints[name].Validate(next, c.policy(name, dynamic))
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", name, err)
		}
	}
	return nil
}

// stored returns this broker's dynamic configs.
func (c *certificates) stored() map[string]string {
	if dynamic := c.dynamic.Load(); dynamic != nil {
		return *dynamic
	}
	return nil
}

// policy describes how this node uses a listener's certificate.
func (c *certificates) policy(name string, dynamic map[string]string) transport.Policy {
	cfg := c.cfg
	p := transport.Policy{Skip: !cfg.Rotation.ValidateCertificates}
	if value, ok := dynamic[config.ValidateCertificates]; ok {
		p.Skip = strings.EqualFold(strings.TrimSpace(value), "false")
	}
	if name == config.HTTPListener {
		p.Server, p.Hosts = true, append(hostNames(cfg), cfg.HTTP.AllowedHosts...)
		return p
	}
	l, own := cfg.ListenerFor(name)
	if p.Server = own; own {
		p.Hosts = []string{l.AdvertisedHost}
	}
	for _, v := range cfg.Voters {
		if l.Controller && v.ID == int32(cfg.NodeID) {
			p.Hosts = append(p.Hosts, v.Host)
		}
	}
	for _, to := range []config.Remote{cfg.ToBrokers, cfg.ToControllers} {
		if to.Listener != name {
			continue
		}
		p.InterNode, p.Client = true, !own || cfg.TLS[name].ClientAuth != "none"
		if p.Client && !to.Protocol.SASL() {
			p.SuperUsers = cfg.Authorization.SuperUsers
		}
	}
	return p
}
