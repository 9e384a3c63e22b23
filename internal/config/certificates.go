package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"tidemark/internal/api/configs"
	"tidemark/internal/auth/transport"
	"tidemark/internal/configdef"
	"tidemark/internal/setting"
)

const (
	// HTTPListener is the listener name of the admin API.
	HTTPListener = "tidemark.http"
	// ValidateCertificates is the setting that enables validation of rotated certificates.
	ValidateCertificates = "tidemark.ssl.reload.validation.enable"
	// ProtectNodeUsers is the setting that protects the nodes' own SCRAM credentials.
	ProtectNodeUsers = "tidemark.scram.node.user.protection.enable"
)

// Rotation holds the safeguards for changing credentials.
type Rotation struct {
	ValidateCertificates bool
	ProtectNodeUsers     bool
}

// CurrentTLS returns a listener's TLS settings with this broker's dynamic configs applied and config
// providers queried again. A dynamically configured store must be under a directory configured at
// startup, so that ALTER_CONFIGS cannot be used to make the broker read arbitrary files.
func (c *Config) CurrentTLS(listener string, dynamic map[string]string) (s transport.Settings, err error) {
	l := values{set: maps.Clone(c.Settings)}.of(listener, "")
	if listener == HTTPListener {
		l.own = httpPrefix
	}
	own, listens := c.ListenerFor(listener)
	for name, text := range dynamic {
		_, _, k, ok := scoped(name)
		if !ok || !listens || name != l.own+k.Name || !configs.Renews(name) {
			continue
		}
		value, err := k.Normal(text)
		if err != nil {
			return s, err
		}
		if strings.HasSuffix(name, ".location") && value != "" && !c.inStoreDir(value) {
			return s, fmt.Errorf("%s is outside the keystore and truststore directories configured at startup", value)
		}
		l.set[name] = Setting{Value: value, From: dynamicSource, written: text}
	}
	if err := l.refreshStores(c.environ); err != nil {
		return s, err
	}
	if listener == HTTPListener {
		return l.httpTransport()
	}
	s, _, err = l.transport(own.Protocol, listener)
	s.Nodes, s.ClientAuth = c.TLS[listener].Nodes, c.TLS[listener].ClientAuth
	return s, err
}

// refreshStores queries the config providers again for the listener's keystore and truststore settings.
func (s scope) refreshStores(environ []string) error {
	p, err := newProviders(s.set, environ)
	if err != nil {
		return err
	}
	for _, k := range configdef.BrokerSettings() {
		if !strings.HasPrefix(k.Name, "ssl.key") && !strings.HasPrefix(k.Name, "ssl.truststore.") {
			continue
		}
		name := s.name(k.Name)
		if set := s.set[name]; set.asked != "" {
			if set.written, err = p.expand(set.asked); err != nil {
				return fmt.Errorf("%s: %s: %w", set.From, name, err)
			}
			set.Value = setting.Trim(set.written)
			s.set[name] = set
		}
	}
	return nil
}

// inStoreDir reports whether a file lies in or below a directory of the stores that the node
// was started with.
func (c *Config) inStoreDir(path string) bool {
	for _, s := range c.TLS {
		for _, known := range []string{s.Keystore.Location, s.Truststore.Location} {
			if known == "" {
				continue
			}
			if rel, err := filepath.Rel(filepath.Dir(known), path); err == nil && filepath.IsLocal(rel) {
				return true
			}
		}
	}
	return false
}
