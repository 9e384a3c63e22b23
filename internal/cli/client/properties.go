package client

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/internal/cli/command"
	"tidemark/internal/config"
)

// properties parses the command's --command-config file. Errors are reported when the client loads it.
func properties(c *cobra.Command) map[string]config.Setting {
	name := flagValue(c, "command-config")
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	text, _ := os.ReadFile(name)
	set, _ := config.ParseProperties(name, string(text))
	return set
}

func flagValue(c *cobra.Command, name string) string {
	if f := c.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

var connectionProperties = []string{"bootstrap.servers", "client.id", "client.rack", "security.protocol"}

const usedProperties = "used-properties"

// UseProperties declares the properties that a command applies itself. Call it after Flags.Add.
func UseProperties(c *cobra.Command, keys ...string) {
	_ = c.Flags().SetAnnotation("command-config", usedProperties, keys) // fails only without the flag
}

// UnusedProperties returns warnings for the properties in --command-config that have no effect.
func UnusedProperties(c *cobra.Command) (warnings []string) {
	set := properties(c)
	protocol := config.Protocol(strings.ToUpper(cmp.Or(set["security.protocol"].Value, "PLAINTEXT")))
	hasPEMs := false
	byReason := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		_, known := config.Lookup(key)
		isTLS, isSASL := strings.HasPrefix(key, "ssl."), strings.HasPrefix(key, "sasl.")
		reason := "only known connection, TLS and SASL properties are used"
		switch {
		case isTLS && !protocol.TLS(), isSASL && !protocol.SASL():
			reason = "security.protocol is " + string(protocol)
		case config.IsLibrdkafkaTLS(key):
			hasPEMs = true
			continue
		case isTLS && known, isSASL, slices.Contains(connectionProperties, key), strings.HasPrefix(key, "config.providers"),
			config.IsRegistryProperty(key), slices.Contains(c.Flag("command-config").Annotations[usedProperties], key):
			continue
		case !propertyName.MatchString(key): // such as the rest of a secret after a missing backslash
			key = set[key].From
		}
		byReason[reason] = append(byReason[reason], key)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		warnings = append(warnings, fmt.Sprintf("--command-config: ignoring %s, because %s", strings.Join(byReason[reason], ", "), reason))
	}
	if hasPEMs {
		warnings = append(warnings, unusedPEMs(c)...)
	}
	return warnings
}

// unusedPEMs opens the certificates that have librdkafka's names. Other errors are reported when the client connects.
func unusedPEMs(c *cobra.Command) (warnings []string) {
	name := flagValue(c, "command-config")
	text, _ := os.ReadFile(name)
	loaded, err := config.LoadClient(config.Source{Name: name, Text: string(text), Environ: command.EnvOf(c.Context()).Environ})
	if err != nil {
		return nil
	}
	for _, w := range loaded.Warnings {
		warnings = append(warnings, "--command-config: "+w)
	}
	return warnings
}

var propertyName = regexp.MustCompile(`^(acks|retries|[a-z]+(\.[a-z0-9]+)+)$`)

// Properties returns the values of the client properties, including the overrides.
func (f *Flags) Properties() (map[string]string, error) {
	text, err := f.readProperties()
	if err != nil {
		return nil, err
	}
	set, err := config.ClientProperties(config.Source{Name: f.commandConfig, Text: string(text), Overrides: f.overrides})
	values := map[string]string{}
	for key, s := range set {
		values[key] = s.Value
	}
	return values, err
}

// IsConnectionProperty reports whether Options applies the property.
func IsConnectionProperty(key string) bool {
	return slices.Contains(connectionProperties, key) || strings.HasPrefix(key, "ssl.") || strings.HasPrefix(key, "sasl.") ||
		strings.HasPrefix(key, "config.providers")
}

// IsPropertyName reports whether key is safe to show. Other text may be the rest of a secret after a missing backslash.
func IsPropertyName(key string) bool { return propertyName.MatchString(key) }

// readProperties reads --command-config. Reading a pipe such as <(vault read ...) twice
// would silently drop the TLS and SASL settings.
func (f *Flags) readProperties() ([]byte, error) {
	if f.piped != nil || f.commandConfig == "" {
		return f.piped, nil
	}
	text, err := os.ReadFile(f.commandConfig)
	if info, statErr := os.Stat(f.commandConfig); err == nil && statErr == nil && !info.Mode().IsRegular() {
		f.piped = text
	}
	return text, err
}
