package objstore

import (
	"net"
	"strings"
)

// interfaceAddrs is replaced by tests.
var interfaceAddrs = net.InterfaceAddrs

// usesDualStack reports whether requests go to AWS's dual-stack host names. The library uses them by default, but they
// bypass the private DNS of an IPv4 VPC endpoint. A machine with only IPv6 needs them, because the others have no IPv6 address.
func usesDualStack(host string) bool {
	if strings.Contains(host, ".dualstack.") {
		return true
	}
	addrs, err := interfaceAddrs()
	if err != nil {
		return true // these names are reachable from both kinds of network
	}
	hasIPv6 := false
	for _, addr := range addrs {
		network, ok := addr.(*net.IPNet)
		if !ok || !network.IP.IsGlobalUnicast() {
			continue
		}
		if network.IP.To4() != nil {
			return false
		}
		hasIPv6 = true
	}
	return hasIPv6
}
